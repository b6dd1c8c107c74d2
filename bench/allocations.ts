/**
 * The bytes of heap and buffers that a packet, an event or a request leaves as garbage once its code is
 * optimized, printed as JSON. `counts.ts` runs this program with flags that make most numbers equal
 * in every run. None changes by more than a tenth.
 */

import { Cluster } from 'folkmoot'
import { Detector } from '../src/detector/detector.ts'
import { Gossip } from '../src/gossip/gossip.ts'
import type { Mailbox } from '../src/mail/actor.ts'
import type { ToDetector, ToGossip } from '../src/mail/mail.ts'
import { validateOptions } from '../src/options/options.ts'
import { Counters } from '../src/util/counters.ts'
import { fillFrom, SeededRandom } from '../src/util/random.ts'
import { makeCompound, PacketReader } from '../src/wire/framing/packet.ts'
import { Claim, readAlive } from '../src/wire/messages/claim.ts'
import { readPing, writeAck, writePing } from '../src/wire/messages/pings.ts'
import { aliveMessage, eventMessage } from '../test/support/messages.ts'
import { utf8 } from '../test/support/text.ts'

/** The number of calls until V8 has optimized the code. */
const WARM = 20_000
/**
 * The number of measured calls, for actors and for decoders. Their garbage fits the young
 * generation, so that nothing is collected meanwhile.
 */
const TIMES = 1_000
const MANY_TIMES = 40_000
const REQUESTS = 4_000
const HOUR_MS = 3_600_000
const EVENTS = 10
/** From here on all Lamport times are encoded in the same number of bytes. */
const FIRST_TIME = 100_000
const FRAMING = { compression: false, label: new Uint8Array(0) }
const SELF = { name: 'self', ip: '127.0.0.1', port: 7946, bindPort: 7946 }
const SETTINGS = validateOptions({ nodeName: 'self', compression: false, hostStall: { after: 0 } }, 'self')

/** The bytes that one call of `run` leaves behind on average. */
function allocated(run: (i: number) => void, times = TIMES): number {
  for (let i = 0; i < WARM; i++) run(i)
  globalThis.gc?.()
  const before = process.memoryUsage()
  for (let i = WARM; i < WARM + times; i++) run(i)
  return bytesSince(before, times)
}

function bytesSince(before: NodeJS.MemoryUsage, times: number): number {
  const after = process.memoryUsage()
  const bytes = after.heapUsed - before.heapUsed + (after.arrayBuffers - before.arrayBuffers)
  return Math.round(bytes / times)
}

const mailboxFor = <Mail>(take: (mail: Mail) => void = () => undefined): Mailbox<Mail> => ({
  send: take,
  backlog: () => 0,
})

function detectorWith(gossip: Mailbox<ToGossip>): Detector {
  const detector = new Detector(SETTINGS, {
    random: new SeededRandom(1),
    fillRandom: fillFrom(new SeededRandom(2)),
    gossip,
    send: () => undefined,
    dialPing: () => undefined,
    closePing: () => undefined,
    mainThread: { heartbeats: () => 0, changed: () => undefined },
    reply: () => undefined,
    log: () => undefined,
  })
  detector.receive({ type: 'begin', self: SELF }, 0)
  return detector
}

function startGossip(): Gossip {
  const gossip = new Gossip(SETTINGS, {
    random: new SeededRandom(3),
    fillRandom: fillFrom(new SeededRandom(4)),
    stopwatch: () => 0,
    detector: mailboxFor<ToDetector>(),
    dispatch: mailboxFor(),
    dial: () => undefined,
    write: () => undefined,
    end: () => undefined,
    destroy: () => undefined,
    resolve: () => undefined,
    reply: () => undefined,
    log: () => undefined,
  })
  gossip.receive({ type: 'begin', self: SELF }, 0)
  return gossip
}

const packetOfEvents = (first: number): Uint8Array =>
  makeCompound(Array.from({ length: EVENTS }, (_, j) => eventMessage(first + j, 32)))

function codec(): Record<string, number> {
  const packetReader = new PacketReader(FRAMING, new Counters(), () => undefined)
  const packet = packetOfEvents(FIRST_TIME)
  const source = { sourceAddress: Uint8Array.of(127, 0, 0, 1), sourcePort: 7946 }
  const name = utf8('self')
  const ping = writePing({ seqNo: 70_000, node: name, sourceNode: name, ...source })
  const alive = aliveMessage(1, 7946)
  const claim = new Claim()
  return {
    'allocated: opening a packet of 10 events': allocated(() => packetReader.read(packet), MANY_TIMES),
    'allocated: reading a ping': allocated(() => readPing(ping, 1, ping.length), MANY_TIMES),
    'allocated: writing an ack': allocated((i) => writeAck(70_000 + i, null), MANY_TIMES),
    'allocated: reading an alive': allocated(() => readAlive(claim, alive, 1, alive.length), MANY_TIMES),
  }
}

function actors(): Record<string, number> {
  const handedOver: ToGossip[] = []
  const taking = detectorWith(mailboxFor((mail) => handedOver.push(mail)))
  const packets = Array.from({ length: WARM + TIMES }, (_, i) => packetOfEvents(FIRST_TIME + i * EVENTS))
  const ping = writePing({
    seqNo: 70_000,
    node: utf8('self'),
    sourceAddress: Uint8Array.of(127, 0, 0, 1),
    sourcePort: 7946,
    sourceNode: utf8('other'),
  })
  const from = { ip: '127.0.0.1', port: 7946 }
  const answering = detectorWith(mailboxFor())
  const pings = allocated((i) => answering.receive({ type: 'packet', bytes: ping, ...from }, i))
  // One packet in 50 ms, so that each is handed over alone.
  const reading = allocated((i) => taking.receive({ type: 'packet', bytes: packets[i], ...from }, 50 * i))
  const gossip = startGossip()
  const mail = handedOver.filter(({ type }) => type === 'messages')
  if (mail.length < WARM + TIMES) throw new Error('the detector kept something back')
  const telling = allocated((i) => gossip.receive(mail[i], 10 * i))
  const known = mail[WARM + TIMES - 1]
  const knowing = allocated((i) => gossip.receive(known, 10 * (i + WARM + TIMES)))
  return {
    'allocated: the detector answers a ping': pings,
    'allocated: the detector hands on a packet of 10 events': reading,
    'allocated: gossip takes in 10 new events': telling,
    'allocated: gossip knows 10 events already': knowing,
  }
}

/** Both ends of a direct link, with their sockets. */
async function requests(): Promise<Record<string, number>> {
  const start = (nodeName: string) =>
    Cluster.create({ nodeName, bind: '127.0.0.1:0', threads: 'none', probeInterval: HOUR_MS })
  const [caller, responder] = await Promise.all(['caller', 'responder'].map(start))
  responder.subscribe('echo', async (message) => message.text())
  await caller.join([`127.0.0.1:${responder.localMember().port}`])
  const [text, options] = ['x'.repeat(100), { timeout: HOUR_MS }]
  const send = async (count: number) => {
    for (let i = 0; i < count; i++) await caller.request('responder', 'echo', text, options)
  }
  await send(2 * WARM)
  globalThis.gc?.()
  const before = process.memoryUsage()
  await send(REQUESTS)
  const bytes = bytesSince(before, REQUESTS)
  await Promise.all([caller.shutdown(), responder.shutdown()])
  return { 'allocated: a request and its response': bytes }
}

console.log(JSON.stringify({ ...codec(), ...actors(), ...(await requests()) }))
