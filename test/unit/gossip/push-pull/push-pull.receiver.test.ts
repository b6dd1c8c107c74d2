/** A push/pull with a known member gives the state to no other process at that member's address. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { StreamReader, type StreamStep } from '../../../../src/wire/framing/stream-reader.ts'
import { readAck, readPing, writeAck, writePing } from '../../../../src/wire/messages/pings.ts'
import { alive, LoneGossip } from '../../../support/actors/gossip-alone.ts'
import { textOf, utf8 } from '../../../support/text.ts'

/** The address of `peer`, at which one process after the other accepts connections. */
class Address {
  readonly lone = new LoneGossip({ profile: 'lan', compression: false })
  /** The process that has accepted each connection. */
  readonly #owners = new Map<number, string>()
  #owner = 'peer'
  /** Whether it keeps the connection open after its ack, as Folkmoot does. */
  readonly #continues: boolean

  constructor(continues = true) {
    this.#continues = continues
    this.lone.receive(alive({ incarnation: 1, name: 'peer', port: 8001 }))
    for (let waited = 0; this.lone.dialled.length === 0 && waited < 60; waited++) this.lone.advance(1_000)
  }

  get openStreams(): number[] {
    return [...this.#owners.keys()].filter((stream) => !this.lone.closedStreams.includes(stream))
  }

  get receiversOfState(): string[] {
    return [...this.#owners]
      .filter(([stream]) => this.#read(stream).kind === 'push-pull')
      .map(([, name]) => name)
  }

  accept(): void {
    const { lone } = this
    for (let dial = lone.dialled.shift(); dial !== undefined; dial = lone.dialled.shift()) {
      this.#owners.set(dial.stream, this.#owner)
      lone.gossip.receive({ type: 'stream-connected', stream: dial.stream }, lone.now)
      lone.advance(0)
    }
  }

  /** As in memberlist, a ping for another name ends its connection. */
  answerPings(): void {
    const { lone } = this
    for (const stream of this.openStreams) {
      const step = this.#read(stream)
      if (step.kind !== 'ping') continue
      const ping = readPing(step.bytes, step.start, step.end)
      assert.ok(ping)
      const more = this.#continues && ping.more === true
      if (textOf(ping.node) !== this.#owners.get(stream)) this.#close(stream)
      else
        lone.gossip.receive(
          { type: 'stream-data', stream, bytes: writeAck(ping.seqNo, null, { watch: true, more }) },
          lone.now,
        )
    }
    lone.advance(0)
  }

  /** The process exits, which closes its connections, and another one binds the address. */
  passTo(name: string): void {
    for (const stream of this.openStreams) this.#close(stream)
    this.#owner = name
  }

  #close(stream: number): void {
    this.lone.gossip.receive({ type: 'stream-closed', stream, error: '' }, this.lone.now)
  }

  /** The last message on a connection. */
  #read(stream: number): StreamStep {
    const reader = new StreamReader({ compression: false, label: new Uint8Array(0) }, 'opener')
    for (const bytes of this.lone.written.get(stream)?.slice(-1) ?? []) reader.push(bytes)
    return reader.step()
  }
}

const STEPS = ['accept', 'answerPings', 'accept', 'answerPings'] as const

test('sends the state to a member that answers to its name, and not before', () => {
  const address = new Address()
  address.accept()
  assert.deepEqual(address.receiversOfState, [])
  for (const step of STEPS) address[step]()
  assert.deepEqual(address.receiversOfState, ['peer'])
})

for (const exitsBefore of STEPS.keys())
  test(`sends no state to a process that takes the address before step ${exitsBefore + 1}`, () => {
    const address = new Address()
    for (const [i, step] of STEPS.entries()) {
      if (i === exitsBefore) address.passTo('stranger')
      address[step]()
    }
    assert.ok(!address.receiversOfState.includes('stranger'))
    assert.deepEqual(address.openStreams, [])
  })

test('closes its connections if the ping gets no response', () => {
  const address = new Address()
  address.accept()
  address.lone.advance(9_000)
  assert.notDeepEqual(address.openStreams, [])
  address.lone.advance(1_000)
  assert.deepEqual([address.openStreams, address.receiversOfState], [[], []])
})

test('gives the ping its whole timeout after a slow connect', () => {
  const address = new Address()
  address.lone.advance(8_000)
  address.accept()
  address.lone.advance(8_000)
  address.answerPings()
  assert.deepEqual(address.receiversOfState, ['peer'])
})

test('fails once if the connection is closed', () => {
  const address = new Address()
  address.accept()
  address.passTo('nobody')
  assert.equal(address.lone.stats()['memberlist.pushPullNode.count'], 1)
})

test('dials a Serf agent again, after it has closed the first connection', () => {
  const address = new Address(false)
  for (const step of STEPS) {
    address[step]()
    assert.ok(address.openStreams.length + address.lone.dialled.length <= 1)
  }
  assert.deepEqual(address.receiversOfState, ['peer'])
})

test('tries separate connections once if the shared one is closed after the ack', () => {
  const address = new Address()
  for (let attempt = 0; attempt < 3; attempt++) {
    for (const step of STEPS) address[step]()
    address.passTo('peer')
  }
  assert.deepEqual(address.receiversOfState, ['peer', 'peer'])
  assert.equal(address.lone.stats()['memberlist.pushPullNode.count'], 1)
})

/** A member that has received pings with `More` on stream 1. */
function pinged(name: string, times: number): LoneGossip {
  const lone = new LoneGossip({ profile: 'lan', compression: false })
  const source = { sourceAddress: null, sourcePort: 0, sourceNode: utf8('peer') }
  lone.gossip.receive({ type: 'stream-accepted', stream: 1, ip: '127.0.0.2', port: 8001 }, lone.now)
  for (let seqNo = 0; seqNo < times; seqNo++) {
    const bytes = writePing({ seqNo, node: utf8(name), more: true, ...source })
    lone.gossip.receive({ type: 'stream-data', stream: 1, bytes }, lone.now)
  }
  return lone
}

test('continues a connection only once', () => {
  const lone = pinged('self', 3)
  const flags = lone.written.get(1)?.map((bytes) => readAck(bytes, 1, bytes.length)?.more)
  assert.deepEqual(flags, [true, undefined])
  assert.deepEqual(lone.closedStreams, [1])
})

test('does not continue after a ping for another name', () => {
  assert.deepEqual(pinged('other', 1).closedStreams, [1])
})

test('closes a connection whose announced push/pull does not arrive', () => {
  const lone = pinged('self', 1)
  lone.advance(19_999)
  assert.deepEqual(lone.closedStreams, [])
  lone.advance(1)
  assert.deepEqual(lone.closedStreams, [1])
})
