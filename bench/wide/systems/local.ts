/** Calls within one process. The other members are made up, and their address is a socket of this process. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from 'folkmoot'
import { collectDefaultMetrics, Registry } from 'prom-client'
import { writeAlive } from '../../../src/wire/messages/claim.ts'
import { Writer } from '../../../src/wire/msgpack/writer.ts'
import { encodeTags } from '../../../src/wire/tags.ts'
import { respondingSocket } from '../../../test/support/fake-members.ts'
import { PackedCluster, packed } from '../../../test/support/measured/packed.ts'
import { HOST } from '../../../test/support/processes/brokers.ts'
import type { Row } from '../rows.ts'
import { WORKERS } from '../values.ts'
import { hashRingOf } from './plumbing.ts'
import type { Open, Operation } from './system.ts'

const JOINS_AT_ONCE = 50
const VERSIONS = Uint8Array.of(1, 5, 2, 2, 5, 5)

const keysOf = ({ variety = 1 }: Row) =>
  Array.from({ length: variety }, (_, i) => `user:${(i * 2_654_435_761) >>> 0}`)

function membersOf({ size }: Row) {
  return Array.from({ length: size }, (_, i) => ({
    name: `worker-7d9f8b6c5-${i.toString(36).padStart(5, 'x')}`,
    status: 'alive',
    tags: { ...WORKERS.tags, zone: `z${i % 3}` },
  }))
}

async function clusterOf(row: Row): Promise<Cluster> {
  const [self, ...others] = membersOf(row)
  const cluster = await PackedCluster.create({
    nodeName: self.name,
    tags: self.tags,
    bind: `${HOST}:0`,
    pushPullInterval: 0,
    probeInterval: 3_600_000,
  })
  const socket = await respondingSocket(HOST, 0)
  const fields = { incarnation: 1, address: Uint8Array.of(127, 0, 0, 1), port: socket.address().port }
  while (cluster.memberCount < row.size) {
    for (const { name, tags } of others.filter((one) => !cluster.member(one.name)).slice(0, JOINS_AT_ONCE)) {
      const writer = new Writer()
      writeAlive(writer, {
        ...fields,
        name: Buffer.from(name),
        meta: encodeTags(tags, 5),
        versions: VERSIONS,
      })
      socket.send(writer.copy(), cluster.localMember().port, HOST)
    }
    await sleep(20)
  }
  // The gossip about the joins would count as CPU time of the first row.
  await sleep(500 + 2 * row.size)
  return cluster
}

export const folkmoot: Open = async () => {
  let opened: Cluster | undefined
  return {
    async caller(row): Promise<Operation> {
      opened ??= await clusterOf(row)
      const [cluster, keys] = [opened, keysOf(row)]
      if (row.via === 'owner') return (_, i) => cluster.owner(keys[i % keys.length], WORKERS)
      if (row.via === 'owners') return (_, i) => cluster.owners(keys[i % keys.length], 3, WORKERS)
      if (row.via === 'pick') return () => cluster.pick(WORKERS)
      if (row.via === 'members') return () => cluster.members(WORKERS)
      const registry = new Registry()
      await (await packed('metrics/prometheus')).registerMetrics(cluster, registry)
      return () => registry.metrics()
    },
  }
}

/** hashring, a plain `filter()`, or the default metrics of prom-client, as the row requires. */
export const alternative: Open = async () => ({
  caller(row): Operation {
    const [members, keys] = [membersOf(row), keysOf(row)]
    const filtered = () => members.filter(({ status, tags }) => status === 'alive' && tags.role === 'worker')
    if (row.via === 'pick') return (_, i) => filtered()[i % members.length]
    if (row.via === 'members') return filtered
    if (row.via === 'scrape') {
      const register = new Registry()
      collectDefaultMetrics({ register })
      return () => register.metrics()
    }
    const ring = hashRingOf(members.map(({ name }) => name))
    if (row.via === 'owner') return (_, i) => ring.get(keys[i % keys.length])
    return (_, i) => ring.range(keys[i % keys.length], 3)
  },
})
