/**
 * Nothing is dialled after a leave, whether a command or a stalled main thread with
 * `hostStall: { action: 'leave' }` began it.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LoneGossip } from '../../../support/actors/gossip-alone.ts'

for (const how of ['command', 'stall'] as const) {
  test(`stops all dialling after a leave by ${how}`, () => {
    const lone = new LoneGossip({
      hostStall: { action: 'leave' },
      rejoin: { seeds: ['127.0.0.5', 'pool.example.org'] },
    })
    assert.equal(lone.dialled.length, 1)
    lone.advance(50_000)
    const dialled = lone.dialled.length
    assert.ok(dialled > 2, 'the seed is tried again and again')
    if (how === 'command') lone.command({ type: 'leave' })
    else lone.gossip.receive({ type: 'main-thread', state: 'stalled' }, lone.now)
    const { lookup } = lone.lookups[lone.lookups.length - 1]
    const endpoints = [{ ip: '127.0.0.6', port: 0 }]
    lone.gossip.receive({ type: 'resolved', lookup, addresses: endpoints, error: '' }, lone.now)
    lone.advance(600_000)
    assert.equal(lone.dialled.length, dialled)
    assert.equal(lone.stats().joins, 0)
  })
}
