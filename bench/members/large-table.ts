/** One real member among fake ones: `node large-table.js MEMBERS` prints the cost of its calls. */
import { execFile } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { writeAlive } from '../../src/wire/messages/claim.ts'
import { Writer } from '../../src/wire/msgpack/writer.ts'
import { PackedCluster } from '../../test/support/measured/packed.ts'
import { ownCpuMs } from '../../test/support/processes/process-cost.ts'
import { median } from '../../test/support/report/statistics.ts'
import { Peer } from '../load/process.ts'

export interface TableCosts {
  members: number
  ownerMs: number
  readyAfterJoinMs: number
  joinMs: number
}

const SELF = fileURLToPath(import.meta.url)
const JOINS = 7
/** Gossip updates the watch ring a second after a change. */
const AFTER_JOIN_MS = 1_200
const OWNER_CALLS = 100

export async function tableCosts(members: number): Promise<TableCosts> {
  return JSON.parse((await promisify(execFile)(process.execPath, [SELF, String(members)])).stdout)
}

function timeOf(run: () => unknown): number {
  const startedAt = performance.now()
  run()
  return performance.now() - startedAt
}

function aliveOf(name: string, port: number): Uint8Array {
  const writer = new Writer()
  const fields = { address: Uint8Array.of(127, 0, 0, 2), port, versions: Uint8Array.of(1, 5, 2, 2, 5, 5) }
  writeAlive(writer, { ...fields, incarnation: 1, name: Buffer.from(name), meta: new Uint8Array(0) })
  return writer.copy()
}

async function measure(members: number): Promise<TableCosts> {
  const cluster = await PackedCluster.create({
    nodeName: 'measured',
    bind: '127.0.0.1:0',
    pushPullInterval: 0,
    // The other members do not respond.
    probeInterval: 3_600_000,
  })
  const { port } = await new Peer().serve(members, 'many')
  // The confirmation can wait for a member that does not respond.
  void cluster.join([`127.0.0.1:${port}`])
  await cluster.waitFor({}, members + 1)
  cluster.members({ ready: true })
  await sleep(2 * AFTER_JOIN_MS)
  const socket = createSocket('udp4')
  const [joins, lists]: number[][] = [[], []]
  for (let i = 0; i < JOINS; i++) {
    const before = ownCpuMs()
    socket.send(aliveOf(`newcomer-${i}`, port), cluster.localMember().port, '127.0.0.1')
    await once(cluster, 'member-join')
    await sleep(AFTER_JOIN_MS)
    joins.push(ownCpuMs() - before)
    lists.push(timeOf(() => cluster.members({ ready: true })))
  }
  const owners = Array.from({ length: OWNER_CALLS }, (_, i) =>
    timeOf(() => cluster.owner(`user:${i}`, { tags: {} })),
  )
  return { members, ownerMs: median(owners), readyAfterJoinMs: median(lists), joinMs: median(joins) }
}

if (process.argv[1] === SELF) {
  console.log(JSON.stringify(await measure(Number(process.argv[2]))))
  process.exit(0)
}
