/** A ping for another name makes a Serf agent log a warning (`handleConn` in memberlist's `net.go`). */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { alive, dead, LoneGossip } from '../../../support/actors/gossip-alone.ts'

/** The ports that are dialled in 20 reconnect intervals. */
function reconnects(lone: LoneGossip): number[] {
  const ports = new Set<number>()
  lone.answerPings()
  for (let i = 0; i < 20; i++) {
    lone.advance(1_000)
    for (const port of lone.answerPings()) ports.add(port)
  }
  return [...ports]
}

function withFailedMember(address: number[], port: number): LoneGossip {
  const lone = new LoneGossip({ reconnectInterval: 1_000, pushPullInterval: 0 })
  lone.receive(alive({ incarnation: 1, name: 'old', address, port }))
  lone.receive(dead('old', 1, 'other'))
  return lone
}

test('does not reconnect to an address while a live member has it', () => {
  const lone = withFailedMember([127, 0, 0, 2], 8001)
  lone.receive(alive({ incarnation: 1, name: 'new', port: 8001 }))
  assert.deepEqual(reconnects(lone), [])
  lone.receive(dead('new', 1, 'other'))
  assert.deepEqual(reconnects(lone), [8001])
})

test('reconnects if live members share only the host or only the port', () => {
  const lone = withFailedMember([127, 0, 0, 2], 8001)
  lone.receive(alive({ incarnation: 1, name: 'same-host', port: 8002 }))
  lone.receive(alive({ incarnation: 1, name: 'same-port', address: [127, 0, 0, 3], port: 8001 }))
  assert.deepEqual(reconnects(lone), [8001])
})

test('does not reconnect to its own address under a former name', () => {
  assert.deepEqual(reconnects(withFailedMember([127, 0, 0, 1], 7946)), [])
})

test('dials the most recent failure in each interval, and at most two older ones', () => {
  const lone = new LoneGossip({ reconnectInterval: 1_000, pushPullInterval: 0 })
  for (let port = 8_001; port <= 8_200; port++) {
    lone.receive(alive({ incarnation: 1, name: `m${port}`, port }))
    lone.receive(dead(`m${port}`, 1, 'other'))
  }
  lone.answerPings()
  const all = new Set<number>()
  for (let i = 0; i < 20; i++) {
    lone.advance(1_000)
    const ports = lone.answerPings()
    assert.ok(ports.includes(8_200) && ports.length <= 3, `${ports}`)
    for (const port of ports) all.add(port)
  }
  assert.ok([...all].some((port) => port < 8_100))
})
