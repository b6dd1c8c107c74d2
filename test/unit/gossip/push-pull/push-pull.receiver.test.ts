/** A push/pull with a known member gives the state to no other process at that member's address. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { StreamReader, type StreamStep } from '../../../../src/wire/framing/stream-reader.ts'
import { readPing, writeAck } from '../../../../src/wire/messages/pings.ts'
import { alive, LoneGossip } from '../../../support/actors/gossip-alone.ts'
import { textOf } from '../../../support/text.ts'

/** The address of `peer`, at which one process after the other accepts connections. */
class Address {
  readonly lone = new LoneGossip({ profile: 'lan', compression: false })
  /** The process that has accepted each connection. */
  readonly #owners = new Map<number, string>()
  #owner = 'peer'

  constructor() {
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
      if (textOf(ping.node) !== this.#owners.get(stream)) this.#close(stream)
      else
        lone.gossip.receive(
          { type: 'stream-data', stream, bytes: writeAck(ping.seqNo, null, { watch: true }) },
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

  #read(stream: number): StreamStep {
    const reader = new StreamReader({ compression: false, label: new Uint8Array(0) }, 'opener')
    for (const bytes of this.lone.written.get(stream) ?? []) reader.push(bytes)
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

test('fails once if both connections are closed', () => {
  const address = new Address()
  address.accept()
  address.passTo('nobody')
  assert.equal(address.lone.stats()['memberlist.pushPullNode.count'], 1)
})
