import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FRAME, frameOf } from '../../../../src/links/frames/protocol.ts'
import { type Call, OrphanedCall } from '../../../../src/links/receiving/call.ts'
import { HungHandlers } from '../../../../src/links/receiving/hung-handlers.ts'
import { fake, surroundings } from '../surroundings.ts'

function start() {
  const warnings: string[] = []
  const frames: string[] = []
  const hung = new HungHandlers(surroundings({ handlerHung: (topic) => warnings.push(topic) }).environment)
  const link = {
    state: 'open',
    send: (_: number, count: number, topic: string) => frames.push(`${topic} ${count}`),
  }
  const abort = (topic: string, fields: Partial<Call> = {}) => {
    const call = fake<Call>({ frame: frameOf(FRAME.request, 1, topic), running: 1, isJob: true, ...fields })
    hung.onAborted(call)
    return call
  }
  const tick = (count: number) => {
    for (let i = 0; i < count; i++) hung.tick([link])
  }
  return { hung, link, warnings, frames, abort, tick }
}

test('tells a caller once, 60 ticks after the first abort, and once when the call has ended', () => {
  const { hung, warnings, frames, abort, tick } = start()
  const call = abort('t')
  tick(59)
  assert.deepEqual(frames, [])
  hung.onAborted(call)
  tick(1)
  assert.deepEqual(frames, ['t 1'])
  assert.deepEqual(warnings, ['t'])
  tick(5)
  hung.onReleased(call)
  tick(5)
  assert.deepEqual(frames, ['t 1', 't 0'])
})

test('ignores calls without a place, and warns only of jobs', () => {
  const { hung, warnings, abort, tick } = start()
  abort('waiting', { running: 0 })
  abort('closed', { orphan: new OrphanedCall('closed') })
  abort('request', { isJob: false })
  tick(60)
  assert.deepEqual([...hung.count().keys()], ['request'])
  assert.deepEqual(warnings, [])
})

test('tells a new link only after its handshake', () => {
  const { link, frames, abort, tick } = start()
  link.state = 'connecting'
  abort('t')
  tick(60)
  assert.deepEqual(frames, [])
  link.state = 'open'
  tick(1)
  assert.deepEqual(frames, ['t 1'])
})

test('tells callers of at most 100 topics', () => {
  const { frames, abort, tick } = start()
  for (let i = 0; i <= 100; i++) abort(`t${i}`)
  tick(60)
  assert.equal(frames.length, 100)
})
