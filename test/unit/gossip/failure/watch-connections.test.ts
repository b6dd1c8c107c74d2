/**
 * The connections by which a process is watched, in virtual time: which members are dialled, and
 * which connections are kept.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { WatchConnections } from '../../../../src/gossip/failure/watch-connections.ts'

class Wires {
  readonly open = new Map<number, string>()
  readonly dialled: string[] = []
  /** Members that were told that they need not watch any more. */
  readonly released: string[] = []
  readonly connections: WatchConnections
  now = 0

  constructor() {
    this.connections = new WatchConnections({
      dial: (stream, ip) => {
        this.dialled.push(ip)
        this.open.set(stream, ip)
      },
      write: (stream, bytes) => {
        if (bytes[0] === 0 && bytes.length === 1) this.released.push(this.open.get(stream) ?? '')
      },
      destroy: (stream) => this.open.delete(stream),
    })
  }

  /** These members may watch, best first. */
  want(...ips: string[]): void {
    const wanted = ips.map((ip) => ({ name: `n${ip}`, ip, port: 7946, opener: Uint8Array.of(1) }))
    this.connections.receive({ type: 'watchers', ip: '10.0.0.9', wanted }, this.now)
  }

  streamTo(ip: string): number {
    return [...this.open].findLast(([, to]) => to === ip)?.[0] ?? 0
  }

  answer(...ips: string[]): void {
    for (const ip of ips) {
      const stream = this.streamTo(ip)
      this.connections.receive({ type: 'connected', stream }, this.now)
      this.connections.receive({ type: 'data', stream }, this.now)
    }
  }

  close(ip: string, error = ''): void {
    this.connections.receive({ type: 'closed', stream: this.streamTo(ip), error }, this.now)
  }

  advance(milliseconds: number): void {
    const end = this.now + milliseconds
    while (this.connections.wakeAt <= end) {
      this.now = Math.max(this.now, this.connections.wakeAt)
      this.connections.wake(this.now)
    }
    this.now = end
  }

  get held(): string[] {
    return [...this.open.values()].sort()
  }
}

test('holds connections to the three best members', () => {
  const wires = new Wires()
  wires.want('1', '2', '3', '4', '5')
  assert.deepEqual(wires.held, ['1', '2', '3'])
  wires.answer('1', '2', '3')
  wires.advance(3_600_000)
  assert.deepEqual(wires.held, ['1', '2', '3'])
  assert.equal(wires.dialled.length, 3)
})

test('takes the next member for one that closes after its answer, as Serf agents do', () => {
  const wires = new Wires()
  wires.want('1', '2', '3', '4', '5')
  wires.answer('1', '2', '3')
  wires.close('2')
  assert.deepEqual(wires.held, ['1', '3', '4'])
  wires.answer('4')
  wires.advance(300)
  wires.answer('2')
  wires.close('2')
  wires.advance(500_000)
  assert.deepEqual(wires.held, ['1', '3', '4'])
  assert.equal(wires.dialled.filter((ip) => ip === '2').length, 2, 'it is not asked a third time soon')
})

test('dials again when a member has closed a new connection once, as at the hand-over of a share', () => {
  const wires = new Wires()
  wires.want('1')
  wires.answer('1')
  wires.close('1')
  wires.advance(300)
  wires.close('1', 'connect ECONNREFUSED')
  wires.advance(600)
  wires.answer('1')
  wires.advance(60_000)
  assert.deepEqual(wires.held, ['1'])
})

test('replaces a connection only when the better one stays open', () => {
  const wires = new Wires()
  wires.want('1', '2', '3', '4')
  wires.answer('1', '2', '3')
  wires.advance(2_000)
  wires.close('1', 'reset')
  wires.answer('4')
  assert.deepEqual(wires.held, ['2', '3', '4'])
  wires.advance(400)
  assert.deepEqual(wires.held, ['1', '2', '3', '4'], 'it is dialled again beside the others')
  wires.answer('1')
  wires.advance(900)
  assert.deepEqual(wires.held, ['1', '2', '3', '4'])
  wires.advance(200)
  assert.deepEqual(wires.held, ['1', '2', '3'])
  assert.deepEqual(wires.released, ['4'])
})

test('retries the three best members every five seconds, and spares once a minute', () => {
  const wires = new Wires()
  const ips = ['agent', '1', '2', '3', 'spare']
  wires.want(...ips)
  for (const _ of [1, 2]) {
    wires.answer('agent')
    wires.close('agent')
    wires.advance(300)
  }
  for (let seconds = 0; seconds < 500; seconds++) {
    if (seconds === 200) wires.dialled.length = 0
    for (const ip of ips) wires.close(ip, 'connect ECONNREFUSED')
    wires.advance(1_000)
  }
  const dials = ips.map((ip) => wires.dialled.filter((to) => to === ip).length)
  assert.deepEqual(dials, [0, 60, 60, 60, 5])
})

test('dials a member anew at its new address, and gives up one that never answers', () => {
  const wires = new Wires()
  wires.want('1')
  const moved = [{ name: 'n1', ip: '7', port: 7946, opener: Uint8Array.of(1) }]
  wires.connections.receive({ type: 'watchers', ip: '10.0.0.9', wanted: moved }, 0)
  assert.deepEqual(wires.held, ['7'])
  wires.advance(10_000)
  assert.deepEqual(wires.held, [])
})

test('closes all connections when this member has left', () => {
  const wires = new Wires()
  wires.want('1', '2')
  wires.answer('1')
  wires.want()
  assert.deepEqual(wires.held, [])
  assert.equal(wires.connections.wakeAt, Number.POSITIVE_INFINITY)
})

for (const [when, giveUp] of [
  ['it does not respond in time', (wires: Wires) => wires.advance(10_000)],
  ['it is no longer wanted', (wires: Wires) => wires.want()],
] as const)
  test(`releases a watcher that has only received the ping, when ${when}`, () => {
    const wires = new Wires()
    wires.want('1')
    wires.connections.receive({ type: 'connected', stream: wires.streamTo('1') }, 0)
    giveUp(wires)
    assert.deepEqual(wires.released, ['1'])
  })
