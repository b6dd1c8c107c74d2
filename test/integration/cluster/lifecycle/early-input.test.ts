/** Packets, events and reports that arrive while the actors start, or restart after a crash. */
import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { connect } from 'node:net'
import { type TestContext, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Cluster } from 'folkmoot'
import { emptyDelivery } from '../../../../src/cluster/events/event-queue.ts'
import { deferred } from '../../../../src/util/deferred.ts'
import { writePing } from '../../../../src/wire/messages/pings.ts'
import { DetectorRuntime } from '../../../../workers/runtime/detector-runtime.ts'
import { GossipRuntime } from '../../../../workers/runtime/gossip-runtime.ts'
import { eventually } from '../../../support/eventually.ts'
import { plant } from '../../../support/faults/faults.ts'
import { addressOf, LOAD_TOLERANT } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { SlowStart } from '../../../support/slow-start.ts'
import { utf8 } from '../../../support/text.ts'

const LOCAL = { ...LOAD_TOLERANT, bind: '127.0.0.1:0', threads: 'none' } as const
/** More than the deliveries that dispatch sends without credit. */
const CHANGES = 10

/** Holds the next start before or after an actor's `begin`, as a busy main thread does. */
function holdBegin(
  t: TestContext,
  { prototype }: typeof GossipRuntime | typeof DetectorRuntime,
  when: 'before' | 'after',
): { port: Promise<number>; release(): void } {
  const [port, released] = [deferred<number>(), deferred()]
  const { begin } = prototype
  t.mock.method(
    prototype,
    'begin',
    async function (this: unknown, ...args: Parameters<GossipRuntime['begin']>) {
      if (when === 'after') await Reflect.apply(begin, this, args)
      port.resolve(args[0].port)
      await released.promise
      if (when === 'before') await Reflect.apply(begin, this, args)
    },
  )
  t.after(() => released.resolve())
  return { port: port.promise, release: released.resolve }
}

/** Sends one ping. The function returns whether it has been answered. */
function ping(t: TestContext, port: number): () => boolean {
  const socket = createSocket('udp4').bind(0, '127.0.0.1')
  t.after(() => void socket.close())
  let isAnswered = false
  socket.on('message', (_, from) => (isAnswered ||= from.port === port))
  const message = { seqNo: 1, node: utf8('one'), sourceAddress: null, sourcePort: 0, sourceNode: utf8('') }
  socket.send(writePing(message), port, '127.0.0.1')
  return () => isAnswered
}

/** Each change arrives in a delivery of its own. */
async function changeTags(peer: Cluster, watcher: Cluster): Promise<void> {
  for (let i = 0; i < CHANGES; i++) {
    await peer.setTags({ change: `${i}` })
    await eventually(`change ${i}`, () => watcher.member('peer')?.tags.change === `${i}`, { every: 5 })
  }
}

test('answers a ping that arrives between the binding and the beginning', async (t) => {
  const receive = t.mock.method(DetectorRuntime.prototype, 'receive')
  const hold = holdBegin(t, GossipRuntime, 'before')
  const created = tolerantMember(t, { nodeName: 'one' })
  const isAnswered = ping(t, await hold.port)
  await eventually('the ping', () => receive.mock.calls.some((call) => call.arguments[0].type === 'packet'))
  hold.release()
  await created
  await eventually('the ack', isAnswered)
})

test('answers pings once gossip has begun, without the main thread', async (t) => {
  const hold = holdBegin(t, GossipRuntime, 'after')
  const created = tolerantMember(t, { nodeName: 'one' })
  await eventually('the ack', ping(t, await hold.port)).finally(() => {
    hold.release()
    return created
  })
})

test('closes a connection that sends too much before the beginning', async (t) => {
  const hold = holdBegin(t, GossipRuntime, 'before')
  const created = tolerantMember(t, { nodeName: 'one' })
  const socket = connect(await hold.port, '127.0.0.1').on('error', () => undefined)
  socket.resume().write(Buffer.alloc(5 * 2 ** 20))
  await eventually('the end', () => socket.closed).finally(() => {
    socket.destroy()
    hold.release()
    return created
  })
  const peer = await tolerantMember(t, { nodeName: 'peer' })
  await peer.join([addressOf(await created)])
})

test('confirms the member updates that arrive during create()', async (t) => {
  const peer = await tolerantMember(t, { nodeName: 'peer' })
  const start = new SlowStart(t, { ...LOCAL, nodeName: 'one', seeds: [addressOf(peer)] })
  await peer.waitFor({}, 2)
  for (let i = 0; !start.has('mirror'); i++) await peer.setTags({ change: `${i}` })
  await start.finish()
  assert.ok(start.credits.some(({ type }) => type === 'mirror-applied'))
})

test('delivers events after a restart during which many have arrived', async (t) => {
  const faults = plant('crashing')
  const peer = await tolerantMember(t, { nodeName: 'peer' })
  const one = await tolerantMember(t, { nodeName: 'crashing' })
  await one.join([addressOf(peer)])
  const heard: string[] = []
  one.on('user-event', ({ name }) => heard.push(name))
  const hold = holdBegin(t, DetectorRuntime, 'after')
  faults.inject('gossip', 'throw')
  await hold.port
  await changeTags(peer, one).finally(hold.release)
  await peer.userEvent('later')
  await eventually('the event', () => heard.includes('later'))
})

test('reports a stall of the main thread during create()', async (t) => {
  const start = new SlowStart(t, { ...LOCAL, threads: 'one', hostStall: { after: 200 } })
  await start.actorsRun
  const stall = () => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500)
    return start.has('main-thread')
  }
  await eventually('the report', stall, { every: 1 })
  const cluster = await start.finish()
  await once(cluster, 'host-stall', { signal: AbortSignal.timeout(20_000) })
})

test('reports a name conflict that is lost during create(), and then closes its port', async (t) => {
  const start = new SlowStart(t, { ...LOCAL, nodeName: 'twin' })
  await eventually('the first delivery', () => start.has('events'), { every: 5 })
  // With a real vote, the notice may have to wait in dispatch for credit.
  const other = { name: 'twin', address: '127.0.0.1', port: 1 }
  start.receive(emptyDelivery([{ type: 'conflict-lost', ...other, votes: 2, votesForUs: 0 }]))
  await nextTurn()
  const loser = await start.finish()
  const bind = addressOf(loser)
  await once(loser, 'conflict-lost', { signal: AbortSignal.timeout(20_000) })
  await eventually('the shutdown', () => loser.state === 'shutdown')
  await loser.shutdown()
  await tolerantMember(t, { bind })
})
