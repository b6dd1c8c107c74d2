/** Short programs as users write them. The arguments are the name of one, and its options as JSON. */
import { once } from 'node:events'
import { Cluster, type ClusterOptions } from 'folkmoot'
import { LOAD_TOLERANT } from '../../../support/local.ts'

const [name, json] = process.argv.slice(2)
const options: ClusterOptions = { ...LOAD_TOLERANT, bind: '127.0.0.1:0', ...JSON.parse(json) }
const tags = { role: 'web' }

const PROGRAMS: Record<string, (cluster: Cluster) => Promise<unknown>> = {
  async 'publish and drain'(cluster) {
    await cluster.publish('news', 'text')
    return (await cluster.drain()).how
  },

  async 'publish and shut down'(cluster) {
    await cluster.waitForJoin()
    await cluster.publish('news', 'text')
    return 'published'
  },

  async 'call, publish and shut down'(cluster) {
    await cluster.waitForJoin()
    await cluster.request('web', 'ping', '', { timeout: 60_000 })
    await cluster.publish('news', 'text')
    return 'published'
  },

  async 'call the owners'(cluster) {
    cluster.subscribe('cart', () => '')
    const keys = Array.from({ length: 60 }, (_, i) => `user-${i}`)
    const calls = keys.map((key) => cluster.requestOwner(key, 'cart', '', { tags, timeout: 60_000 }))
    return (await Promise.all(calls)).map(({ from }) => from).join()
  },

  async 'wait for new owners'(cluster) {
    const [{ members }] = await once(cluster, 'owners-changed')
    return members.length
  },

  /** Its jobs and messages end at SIGUSR2. */
  async 'dispose of a worker'(cluster) {
    const released = once(process, 'SIGUSR2')
    let handled = 0
    const mail = () => released.then(() => void handled++)
    cluster.subscribe('mail', mail, { concurrency: 1 })
    await new Promise<void>((resolve) => {
      let jobs = 0
      cluster.subscribe('job', () => {
        if (++jobs === 4) resolve()
        return released.then(() => 'done')
      })
    })
    await cluster[Symbol.asyncDispose]()
    return `handled ${handled}`
  },

  /** Prints the user events up to `last`. */
  async 'join by a call'(cluster) {
    const events = cluster.events({ types: ['user-event'] })
    await cluster.join([String(process.env.SEED_ADDRESS)])
    console.log('joined')
    for await (const event of events) {
      if (event.type !== 'user-event') continue
      console.log(event.name)
      if (event.name === 'last') break
    }
    await cluster.leave()
    return 'left'
  },

  connect: async (cluster) => cluster.connection,
}

// The process must end by itself, also after a rejection.
await Cluster.create(options).then(
  async (cluster) => {
    console.log(await PROGRAMS[name](cluster))
    await cluster.shutdown()
  },
  (error) => console.log(error.code, error.reason),
)
