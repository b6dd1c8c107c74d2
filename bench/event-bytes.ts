/**
 * Bytes that user events cost one member on the wire, without compression. One gossip actor runs in
 * virtual time, with a table of fake members. Nothing is sent.
 *
 *     node dist/bench/event-bytes.js [CHECKOUT]
 *
 * CHECKOUT is another built version to measure instead of this one.
 */
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as GossipModule from '../src/gossip/gossip.ts'
import type { ToDetector, ToGossip } from '../src/mail/mail.ts'
import { addMessage, eachOutgoing } from '../src/mail/message-batches.ts'
import { checkOptions } from '../src/options/options.ts'
import { ByteBuffer } from '../src/util/byte-buffer.ts'
import { fillFrom, SeededRandom } from '../src/util/random.ts'
import { MESSAGE } from '../src/wire/message-types.ts'
import { writeAlive } from '../src/wire/messages/claim.ts'
import { writeUserEvent } from '../src/wire/messages/user-events.ts'
import { Writer } from '../src/wire/msgpack/writer.ts'
import { utf8 } from '../test/harness/text.ts'

const [checkout] = process.argv.slice(2)
const source =
  checkout === undefined
    ? '../src/gossip/gossip.js'
    : pathToFileURL(resolve(checkout, 'dist/src/gossip/gossip.js')).href
const { Gossip }: typeof GossipModule = await import(source)

const PAYLOAD = new Uint8Array(64)
const ignore = () => undefined

class Member {
  readonly bytes = { datagrams: 0, stream: 0, inPing: 0 }
  readonly #mail: ToGossip[] = []
  readonly #gossip: GossipModule.Gossip
  #now = 0

  constructor() {
    const options = { nodeName: 'web-0', bind: '127.0.0.1:7946', compression: false, pushPullInterval: 0 }
    this.#gossip = new Gossip(checkOptions(options, ''), {
      ...{ random: new SeededRandom(1), fillRandom: fillFrom(new SeededRandom(2)), stopwatch: () => 0 },
      ...{
        end: ignore,
        destroy: ignore,
        resolve: ignore,
        advertise: ignore,
        reply: ignore,
        log: ignore,
        vetoes: ignore,
      },
      detector: { send: (mail) => this.#count(mail), backlog: () => 0 },
      dispatch: { send: ignore, backlog: () => 0 },
      dial: (stream) => void this.#mail.push({ type: 'stream-connected', stream }),
      write: (_stream, { length }) => {
        this.bytes.stream = Math.max(this.bytes.stream, length)
      },
    })
    this.run({ type: 'begin', self: { name: 'web-0', ip: '127.0.0.1', port: 7946, bindPort: 7946 } }, 0)
  }

  run(first: ToGossip, milliseconds: number): void {
    const until = this.#now + milliseconds
    this.#mail.push(first)
    for (;;) {
      for (const mail of this.#mail.splice(0)) this.#gossip.receive(mail, this.#now)
      if (this.#mail.length > 0) continue
      if (this.#gossip.wakeAt > until) break
      this.#now = this.#gossip.wakeAt
      this.#gossip.wake(this.#now)
    }
    this.#now = until
  }

  /** Receives one message about each of the other members. */
  receiveEach(members: number, write: (writer: Writer, name: Uint8Array, i: number) => void): void {
    const batch = new ByteBuffer()
    for (let i = 1; i < members; i++) {
      const writer = new Writer()
      write(writer, utf8(`web-${i}`), i)
      addMessage(batch, writer.view(), 0, writer.length)
    }
    this.run({ type: 'messages', lane: 'others', weight: members, bytes: batch.take() }, 120_000)
  }

  stateBytes(): number {
    this.bytes.stream = 0
    this.run({ type: 'command', id: 1, command: { type: 'join', seeds: ['127.0.0.2:1'] } }, 100)
    return this.bytes.stream
  }

  #count(mail: ToDetector): void {
    if (mail.type === 'newest-events') this.bytes.inPing = mail.bytes.length
    if (mail.type !== 'send') return
    eachOutgoing(mail.bytes, ({ length }) => {
      this.bytes.datagrams += length
    })
  }
}

for (const members of [30, 1_000]) {
  const member = new Member()
  member.receiveEach(members, (writer, name, i) => {
    const versions = Uint8Array.of(1, 5, 2, 2, 5, 5)
    writeAlive(writer, {
      incarnation: 1,
      name,
      address: Uint8Array.of(127, 0, 0, 2),
      port: 8_000 + i,
      meta: new Uint8Array(0),
      versions,
    })
  })
  const stateWithoutEvents = member.stateBytes()
  member.bytes.datagrams = 0
  member.run(
    {
      type: 'command',
      id: 2,
      command: { type: 'user-event', name: 'change', payload: PAYLOAD, coalesce: false },
    },
    20_000,
  )
  const { datagrams: event, inPing: pingAtRest } = member.bytes
  const stateWithOneSender = member.stateBytes()
  member.receiveEach(members, (writer, source, i) => {
    writer.byte(MESSAGE.user)
    const sent = { lamportTime: 1 + i, name: utf8('change'), payload: PAYLOAD, coalesce: false }
    writeUserEvent(writer, sent, { source, processNumber: 0x8000_0000 + i, seq: 1 })
  })
  const stateWithAllSenders = member.stateBytes()
  console.log(
    JSON.stringify({
      members,
      event,
      pingAtRest,
      stateWithoutEvents,
      stateWithOneSender,
      stateWithAllSenders,
    }),
  )
}
