/** A process with entries under its own ID, which records what disappears from its list. */
import { Cluster, type ClusterOptions } from 'folkmoot'
import { type Presence, presence } from 'folkmoot/presence'
import { serveCalls } from '../../support/processes/child-process.ts'

interface Removal {
  readonly key: string
  readonly at: number
}

let cluster: Cluster
let online: Presence<number>
const removals: Removal[] = []

const functions = {
  /** Returns the address of the member. */
  async start(id: string, entries: number, options: ClusterOptions): Promise<string> {
    cluster = await Cluster.create(options)
    online = await presence(cluster, 'online')
    online.on('change', ({ key, added, removed }) => {
      if (removed.length > added.length) removals.push({ key, at: Date.now() })
    })
    const [handle] = Array.from({ length: entries }, () => online.add(id, 0))
    let version = 0
    setInterval(() => handle.update(++version), 100).unref()
    const { address, port } = cluster.localMember()
    return `${address}:${port}`
  },

  counts: () => Object.fromEntries([...online.keys()].map((key) => [key, online.count(key)])),

  takeRemovals: () => removals.splice(0),

  /** The members that would detect the exit of this one. */
  watchers: async () => (await cluster.stats()).gossip.watched,

  async drain(): Promise<string> {
    const { how } = await cluster.drain()
    await cluster.shutdown()
    return how
  },
}

export type PresenceFunctions = typeof functions

serveCalls(functions)
