/** The cost of calls between two members on real sockets, before and after one of them lists many failed members. */
import { createSocket } from 'node:dgram'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from 'folkmoot'
import { makeCompound } from '../../src/wire/framing/packet.ts'
import { MESSAGE } from '../../src/wire/message-types.ts'
import { PackedCluster } from '../../test/support/measured/packed.ts'
import { alive, claim } from '../../test/support/messages.ts'
import { ownCpuMs } from '../../test/support/processes/process-cost.ts'
import { utf8 } from '../../test/support/text.ts'

const ROUNDS = 10
const MEMBERS_PER_PACKET = 5
/** The discard port, on which nothing listens. */
const CLOSED_PORT = 9
/** Failed members get gossip, and are a part of each push/pull, for `gossipToTheDeadTime`. */
const OPTIONS = { bind: '127.0.0.1:0', threads: 'none', gossipToTheDeadTime: 1_000 } as const
/** Until the messages about them are sent, and memberlist's layer has forgotten them. */
const SETTLE_MS = 15_000

/** Microseconds of CPU time for both members, by operation. */
export type Costs = Record<string, number>

export async function costsWithFailed(
  failed: number,
  idleMs: number,
): Promise<{ fresh: Costs; aged: Costs }> {
  const [a, b] = await Promise.all(
    ['a', 'b'].map((nodeName) => PackedCluster.create({ ...OPTIONS, nodeName })),
  )
  b.subscribe('news', () => undefined)
  await b.join([`127.0.0.1:${a.localMember().port}`])
  // The first pass warms up the code.
  await costs(a, 0)
  const fresh = await costs(a, idleMs)
  await addFailed(a, failed)
  await sleep(Math.min(SETTLE_MS, idleMs))
  const aged = await costs(a, idleMs)
  await Promise.all([a.shutdown(), b.shutdown()])
  return { fresh, aged }
}

async function costs(cluster: Cluster, idleMs: number): Promise<Costs> {
  const publish = () => cluster.publish('news', 'hello')
  const changeTags = (i: number) => cluster.setTags({ version: String(i) }).then(publish)
  return {
    'publish()': await leastOf(publish, 5_000),
    'publish() with a filter': await leastOf(() => cluster.publish('news', 'hello', { ready: true }), 5_000),
    'subscribers()': await leastOf(() => cluster.subscribers('news'), 2_000),
    'owner()': await leastOf(() => cluster.owner('key', { tags: {} }), 5_000),
    'stats()': await leastOf(() => cluster.stats(), 20),
    'setTags() and publish()': await leastOf(changeTags, 2),
    'a second at rest': (await costOf(() => sleep(idleMs), 1)) / Math.max(1, idleMs / 1_000),
  }
}

async function leastOf(call: (i: number) => unknown, calls: number): Promise<number> {
  let least = Number.POSITIVE_INFINITY
  for (let round = 0; round < ROUNDS; round++) {
    least = Math.min(least, await costOf(call, calls))
    await sleep(20)
  }
  return least
}

async function costOf(call: (i: number) => unknown, calls: number): Promise<number> {
  const before = ownCpuMs()
  for (let i = 0; i < calls; i++) await call(i)
  return (1_000 * (ownCpuMs() - before)) / calls
}

/** Tells a member of others that join and fail. Packets that it drops are repeated. */
async function addFailed(cluster: Cluster, count: number): Promise<void> {
  const socket = createSocket('udp4')
  const { port, protocol, delegate } = cluster.localMember()
  const versions = Uint8Array.from(
    [protocol, delegate].flatMap(({ min, max, current }) => [min, max, current]),
  )
  const messagesOf = (i: number) => {
    const address = Uint8Array.of(127, 1, i >> 7, 1 + (i & 127))
    const fields = {
      incarnation: 1,
      name: utf8(`old-${i}`),
      address,
      port: CLOSED_PORT,
      meta: utf8(''),
      versions,
    }
    return [alive(fields), claim(MESSAGE.dead, `old-${i}`, 1, 'other')]
  }
  let missing = Array.from({ length: count }, (_, i) => i)
  while (missing.length > 0) {
    for (let i = 0; i < missing.length; i += MEMBERS_PER_PACKET) {
      socket.send(
        makeCompound(missing.slice(i, i + MEMBERS_PER_PACKET).flatMap(messagesOf)),
        port,
        '127.0.0.1',
      )
      await sleep(2)
    }
    await sleep(1_000)
    missing = missing.filter((i) => cluster.member(`old-${i}`)?.status !== 'failed')
  }
  socket.close()
}
