/** Bundles a service with webpack. See the guide "Frameworks and bundlers". */
import webpack from 'webpack'

const settings = {
  entry: './main.js',
  output: { module: true, filename: '[name].mjs', chunkFilename: '[name].mjs' },
  experiments: { outputModule: true },
  module: { parser: { javascript: { worker: ['Worker from node:worker_threads', '...'] } } },
  target: 'node20',
  mode: 'production',
}
webpack(settings, (error, stats) => {
  if (error || stats.hasErrors()) throw error ?? new Error(stats.toString())
})
