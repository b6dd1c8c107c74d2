/** One stage of a pipeline, which its parent controls. */
import { addressOf, LOAD_TOLERANT } from '../../support/local.ts'
import { pipelineStage } from '../../support/pipeline-stage.ts'
import { serveCalls } from '../../support/processes/child-process.ts'

const [library, nodeName, options, ...seeds] = process.argv.slice(2)
const { Cluster }: typeof import('folkmoot') = await import(library)
const logger = { debug() {}, info() {}, warn() {}, error: console.error }
const cluster = await Cluster.create({
  ...LOAD_TOLERANT,
  ...JSON.parse(options),
  nodeName,
  bind: '127.0.0.1:0',
  threads: 'none',
  logger,
})
if (seeds.length > 0) await cluster.join(seeds)
const functions = {
  ...pipelineStage(cluster),
  address: () => addressOf(cluster),
  violations: async () => (await cluster.stats()).links['links.violations'] ?? 0,
  waitForMembers: async (count: number) => void (await cluster.waitFor({}, count)),
}
serveCalls(functions)

export type PipelineFunctions = typeof functions
