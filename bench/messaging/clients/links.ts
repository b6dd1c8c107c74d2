/** Folkmoot with its default options. */
import { type Address, type Open, TIMEOUT_MS } from './client.ts'

const KEY = Buffer.alloc(32, 9).toString('base64')
const REQUEST_OPTIONS = { timeout: TIMEOUT_MS }

export const nameOf = (index: number): string => `web-${index}`

export function links(security: 'plain' | 'keys'): Open {
  return async ({ index, ip, onRequest, onMessage }) => {
    const { PackedCluster } = await import('../../../test/support/measured/packed.ts')
    const cluster = await PackedCluster.create({
      trustedNetwork: true,
      nodeName: nameOf(index),
      bind: `${ip}:0`,
      ...(security === 'keys' && { encryptionKeys: [KEY] }),
    })
    for (const topic of ['request', 'lookup']) cluster.subscribe(topic, onRequest)
    if (index > 0) cluster.subscribe('message', onMessage)
    cluster.subscribe('ping', () => '')
    let names: string[] = []
    const join = async (peers: readonly Address[], members: number): Promise<void> => {
      names = peers.map((_, i) => nameOf(i))
      if (index > 0) await cluster.join([`${peers[0].ip}:${peers[0].port}`])
      await cluster.waitFor({}, members)
    }
    return {
      port: cluster.localMember().port,
      connect: (all) => join(all, all.length),
      request: (to, payload, topic) =>
        cluster.request(names[to], topic ?? 'request', payload, REQUEST_OPTIONS),
      publish: (payload) => cluster.publish('message', payload),
      instance: {
        enter: (running) => join(running, running.length + 1),
        warmUp: () => cluster.warmUp(),
        ping: (to) => cluster.request(names[to], 'ping', '', REQUEST_OPTIONS),
        discover(added) {
          names[added] = nameOf(added)
          return cluster.waitFor({ name: names[added] }, 1)
        },
        async leave() {
          await cluster.leave()
          await cluster.shutdown()
        },
      },
    }
  }
}
