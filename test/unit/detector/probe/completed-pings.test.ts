/**
 * Acknowledged pings for `cluster.pings()`: their readers in the detector, and the
 * iterator of the facade.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Ask, answerTo } from '../../../../src/cluster/actor-client.ts'
import { CallIds } from '../../../../src/cluster/call-ids.ts'
import { completedPings } from '../../../../src/cluster/network.ts'
import { ActorExited, ClusterClosed } from '../../../../src/errors/errors.ts'
import type { Command, CompletedPingBatch, DetectorCommand } from '../../../../src/mail/commands.ts'
import { writeAck, writeNack } from '../../../../src/wire/messages/pings.ts'
import { LoneDetector } from '../../../support/actors/detector-alone.ts'
import { textOf, utf8 } from '../../../support/text.ts'

/** The next answer to a command. */
function told(lone: LoneDetector): CompletedPingBatch | undefined {
  const answer = lone.answers.shift()
  if (answer === undefined) return undefined
  return answerTo('next-pings', answer)
}

function ask(lone: LoneDetector, command: DetectorCommand): void {
  lone.mail({ type: 'command', id: 1, command })
}

function acknowledge(lone: LoneDetector, payload: Uint8Array | null = null, after = 5): void {
  const [{ seqNo, to }] = lone.nextProbe()
  lone.advance(after)
  lone.receive(writeAck(seqNo, payload), to.split(':')[0])
}

test('gives a reader each acknowledged ping', () => {
  const lone = new LoneDetector({ coordinates: false })
  lone.peers(1)
  acknowledge(lone)
  ask(lone, { type: 'next-pings', reader: 1 })
  assert.equal(told(lone), undefined, 'what was before is not kept')
  acknowledge(lone, Uint8Array.of(1, 2, 3), 7)
  const first = told(lone)
  assert.deepEqual(
    first?.pings.map(({ name, payload }) => [textOf(name), payload]),
    [['p1', Uint8Array.of(1, 2, 3)]],
  )
  // The probe began up to 10 ms before the ping was seen here.
  const rtt = first?.pings[0].rtt ?? 0
  assert.ok(rtt >= 7 && rtt <= 17, `${rtt} ms`)
  acknowledge(lone)
  acknowledge(lone)
  assert.equal(told(lone), undefined, 'nobody asked')
  ask(lone, { type: 'next-pings', reader: 1 })
  assert.equal(told(lone)?.pings.length, 2)
})

test('leaves out late acks and acks through relays', () => {
  const lone = new LoneDetector()
  lone.peers(3)
  ask(lone, { type: 'next-pings', reader: 1 })
  const [{ seqNo, to }] = lone.nextProbe()
  lone.advance(600)
  lone.receive(writeNack(seqNo), '10.0.0.2')
  lone.receive(writeAck(seqNo, null), to.split(':')[0])
  assert.equal(told(lone), undefined)
})

test('forgets a reader that has not asked for a minute', () => {
  const lone = new LoneDetector()
  lone.peers(1)
  ask(lone, { type: 'next-pings', reader: 1 })
  acknowledge(lone)
  told(lone)
  for (let i = 0; i < 70; i++) acknowledge(lone)
  ask(lone, { type: 'next-pings', reader: 1 })
  assert.equal(told(lone), undefined)
})

test('keeps the last 256 pings for a slow reader', () => {
  const lone = new LoneDetector({ probeInterval: 100, probeTimeout: 50 })
  lone.peers(1)
  ask(lone, { type: 'next-pings', reader: 1 })
  acknowledge(lone)
  told(lone)
  for (let i = 0; i < 300; i++) acknowledge(lone)
  ask(lone, { type: 'next-pings', reader: 1 })
  const late = told(lone)
  assert.deepEqual([late?.pings.length, late?.missed], [256, 44])
})

test('allows 64 readers at a time', () => {
  const lone = new LoneDetector()
  lone.peers(1)
  for (let reader = 1; reader <= 64; reader++) ask(lone, { type: 'next-pings', reader })
  assert.equal(lone.answers.length, 0)
  ask(lone, { type: 'next-pings', reader: 65 })
  const refused = lone.answers.shift()
  assert.ok(refused !== undefined && !refused.ok)
  assert.equal(refused.error.code, 'ERR_INVALID_ARGUMENT')
  ask(lone, { type: 'end-pings', reader: 1 })
  assert.deepEqual(told(lone), { pings: [], missed: 0 })
  lone.answers.length = 0
  ask(lone, { type: 'next-pings', reader: 65 })
  acknowledge(lone)
  assert.equal(lone.answers.length, 64)
})

/** A detector that gives these answers, one after the other. */
function answering(answers: (CompletedPingBatch | Error)[]): {
  ask: Ask
  commands: Command[]
} {
  const commands: Command[] = []
  const ask: Ask = async (_call, command) => {
    commands.push(command)
    const value = command.type === 'end-pings' ? null : answers.shift()
    if (value instanceof Error) throw value
    return answerTo<(typeof command)['type']>(command.type, { ok: true, value, after: 0 })
  }
  return { ask, commands }
}

const ping = (name: string) => ({ name: utf8(name), rtt: 1, payload: null })

test('continues the iterator after a crash', async () => {
  const { ask, commands } = answering([
    { pings: [ping('one'), ping('two')], missed: 3 },
    new ActorExited('gossip'),
    { pings: [ping('three')], missed: 0 },
    new ClusterClosed('pings'),
  ])
  const heard: [string, number][] = []
  for await (const { name, missed } of completedPings(ask, new CallIds(), {})) heard.push([name, missed])
  assert.deepEqual(heard, [
    ['one', 3],
    ['two', 0],
    ['three', 0],
  ])
  assert.equal(commands.at(-1)?.type, 'end-pings')
})

test('throws when the actors do not come back', async () => {
  const { ask } = answering([new ActorExited('gossip'), new ActorExited('gossip')])
  await assert.rejects(completedPings(ask, new CallIds(), {}).next(), { code: 'ERR_ACTOR_EXITED' })
})
