/** Bundles a service with Vite. See the guide "Frameworks and bundlers". */
export default {
  build: {
    ssr: true,
    rollupOptions: {
      input: {
        main: './main.js',
        detector: 'folkmoot/workers/detector',
        gossip: 'folkmoot/workers/gossip',
        dispatch: 'folkmoot/workers/dispatch',
        member: 'folkmoot/workers/member',
      },
    },
  },
  ssr: { noExternal: true },
}
