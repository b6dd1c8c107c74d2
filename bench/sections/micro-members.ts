/**
 * Micro-benchmarks of the parts between the codec and the application: event buffers, suspicions,
 * messages between threads, the member mirror, and listeners.
 */

import { MessageChannel, Worker } from 'node:worker_threads'
import type { Bench } from 'tinybench'
import { EventQueue, emptyDelivery } from '../../src/cluster/events/event-queue.ts'
import { DeliveredMembers } from '../../src/cluster/members/delivered-members.ts'
import { MemberSelection } from '../../src/cluster/members/member-selection.ts'
import { Mirror } from '../../src/cluster/members/mirror.ts'
import { SeenEvents } from '../../src/gossip/events/event-buffer.ts'
import { SuspicionTimers } from '../../src/gossip/membership/suspicion.ts'
import type { SeenEvent } from '../../src/mail/event-records.ts'
import { EVENT, STATUS, writeMemberRecord, writeUserEvent } from '../../src/mail/event-records.ts'
import { ByteBuffer } from '../../src/util/byte-buffer.ts'
import { encodeTags } from '../../src/wire/tags.ts'
import { utf8 } from '../../test/support/text.ts'

const MEMBERS = 10_000
const EVENTS = 1_000
const RING = 512

/** The join event of a fake member. */
function member(pack: ByteBuffer, row: number, statusTime: number): void {
  writeMemberRecord(pack, EVENT.memberJoin, {
    ...{ status: STATUS.alive, row, instance: 1, incarnation: 1, statusTime, port: 7946 },
    versions: Uint8Array.of(1, 5, 2, 2, 5, 5),
    address: Uint8Array.of(10, 0, row >> 8, row & 255),
    name: utf8(`member-${String(row).padStart(6, '0')}`),
    meta: encodeTags({ role: 'web', dc: `east-${row % 5}` }, 5),
  })
}

function mirrorOf(events: Uint8Array): Mirror {
  const mirror = new Mirror()
  mirror.apply(events, MEMBERS)
  return mirror
}

/** The join events of all members in shared memory, as those of a large cluster come. */
function poolEvents(): Uint8Array {
  const pack = new ByteBuffer()
  for (let row = 0; row < MEMBERS; row++) member(pack, row, 1)
  const events = pack.take()
  const shared = new Uint8Array(new SharedArrayBuffer(events.length))
  shared.set(events)
  return shared
}

export function mirrors(bench: Bench): void {
  const events = poolEvents()
  const mirror = mirrorOf(events)
  let time = 1
  bench.add('members() of 10,000, nothing changed', () => mirror.members())
  bench.add('members() of 10,000, one changed', () => {
    time += 1
    const pack = new ByteBuffer()
    member(pack, time % MEMBERS, time)
    mirror.apply(pack.take(), MEMBERS + time)
    return mirror.members()
  })
  bench.add('member(name) of 10,000', () => mirror.member('member-005000'))
  const growing = mirrorOf(events)
  const selection = new MemberSelection()
  bench.add('members({ ready: true }) of 10,000, after a join', () => {
    const pack = new ByteBuffer()
    member(pack, growing.size, 1)
    growing.apply(pack.take(), growing.size + 1)
    return selection.select(growing.members(), { ready: true })
  })
  bench.add('fill a member list with 10,000', () => mirrorOf(events))
}

/** Delivers user events to one listener, as the main thread does. */
export function listeners(bench: Bench): void {
  const pack = new ByteBuffer()
  const event = utf8('deploy')
  const payload = new Uint8Array(32)
  const all = new Uint8Array([...event, ...payload])
  const origin = { sourceStart: 0, sourceEnd: 0, processNumber: 0, seq: 0 }
  const fields = { bytes: all, nameStart: 0, nameEnd: 6, payloadStart: 6, payloadEnd: all.length, ...origin }
  for (let i = 0; i < EVENTS; i++) writeUserEvent(pack, i, 'single', fields)
  const buffer = pack.take()
  let received = 0
  const sink = {
    isUsed: true,
    wants: (type: string) => type === 'user-event',
    emit: () => {
      received += 1
    },
    restarted: () => undefined,
    dropped: () => undefined,
    onUncountedLoss: () => undefined,
    respond: async () => undefined,
  }
  let run: (() => void) | undefined
  const defer = (work: () => void) => {
    run = work
  }
  const turns = { now: () => 0, date: () => 0, defer }
  const queue = new EventQueue(sink, turns, new DeliveredMembers(new Mirror()), () => undefined)
  queue.open()
  const empty = emptyDelivery()
  bench.add('1,000 user events to a listener', () => {
    queue.add({ ...empty, seq: 1, told: 'all', buffers: [buffer], runs: [0, 0, EVENTS] })
    while (run !== undefined) {
      const work = run
      run = undefined
      work()
    }
    return received
  })
}

export function buffers(bench: Bench): void {
  const seen = new SeenEvents(RING)
  const message = utf8('deploy 0123456789abcdef0123456789abcdef')
  const event: SeenEvent = {
    ...{ bytes: message, nameStart: 0, nameEnd: 6, payloadStart: 7, payloadEnd: message.length },
    payloadNil: false,
    ...{ sourceStart: 0, sourceEnd: 0, processNumber: 0, seq: 0 },
  }
  let time = 0
  bench.add('event buffer: a new event', () => {
    time += 1
    const novelty = seen.statusOf(time, time + 1, event)
    seen.add(time, event)
    return novelty
  })
  bench.add('event buffer: a duplicate', () => seen.statusOf(time, time + 1, event))
  const suspicions = new SuspicionTimers({
    probeInterval: 1_000,
    suspicionMult: 4,
    suspicionMaxTimeoutMult: 6,
  })
  let row = 0
  bench.add('a suspicion among 1,000: started, confirmed, ended', () => {
    row = (row + 1) % 1_000
    suspicions.start(row, 'accuser', 1_000, row)
    suspicions.confirm(row, 'another')
    suspicions.end(row)
  })
}

const ECHO = `const { workerData } = require('node:worker_threads')
workerData.on('message', (mail) => workerData.postMessage(mail, [mail.bytes.buffer]))`

/**
 * Sends a buffer to another thread and back, transferring it each way. Returns a function
 * that ends the thread.
 */
export function mail(bench: Bench): () => Promise<void> {
  const { port1, port2 } = new MessageChannel()
  const worker = new Worker(ECHO, { eval: true, workerData: port2, transferList: [port2] })
  let answered: (buffer: Uint8Array) => void = () => undefined
  let buffer = new Uint8Array(4_096)
  port1.on('message', (back: { bytes: Uint8Array<ArrayBuffer> }) => answered(back.bytes))
  bench.add('a message of 4 KiB to another thread and back', async () => {
    port1.postMessage({ type: 'messages', lane: 'others', weight: 50, bytes: buffer }, [buffer.buffer])
    buffer = await new Promise<Uint8Array<ArrayBuffer>>((resolve) => {
      answered = (bytes) => resolve(new Uint8Array(bytes))
    })
  })
  return async () => {
    port1.close()
    await worker.terminate()
  }
}
