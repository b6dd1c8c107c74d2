/**
 * What confirms a join, in virtual time, and what its result is when nothing does within
 * two probe intervals.
 */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { RequiredMember } from '../../../../src/gossip/join/confirmed-by.ts'
import { JoinConfirmation, type PendingJoin } from '../../../../src/gossip/join/join-confirmation.ts'
import { JoinPings } from '../../../../src/gossip/join/join-pings.ts'
import type { JoinResult } from '../../../../src/gossip/join/join-result.ts'
import type { Exchange, Findings } from '../../../../src/gossip/streams/exchange.ts'
import type { PeerEntry } from '../../../../src/gossip/table/own-entry.ts'
import { LocalNode } from '../../../../src/mail/local-node.ts'
import type { ToDetector } from '../../../../src/mail/mail.ts'
import { textOf, utf8 } from '../../../support/text.ts'

const INTERVAL = 1_000
const SEED = { ip: '10.0.0.1', port: 7946 }
const peerEntry = (state: PeerEntry['state'], address = '10.0.0.9:7946'): PeerEntry => ({
  state,
  address,
})
const ABSENT = peerEntry('absent', '')
const LISTED = peerEntry('current')

/**
 * A join and a simulated peer: what the peer's later states show, and whether it
 * acknowledges pings.
 */
class JoinFixture {
  now = 0
  slackMs = 0
  isAlone = true
  readonly self = new LocalNode()
  /** The delay of the peer's acks in milliseconds. */
  ackAfter = Number.POSITIVE_INFINITY
  later: { error: string; findings: Findings; after: number } = { error: '', findings: {}, after: 5 }
  pings = 0
  /** The live members that match `confirmedBy`, and the names of those that got a push/pull. */
  required: RequiredMember[] = []
  readonly asked: string[] = []
  exchanges: { at: number; done: Exchange['done'] }[] = []
  result: JoinResult | undefined
  resultAt = Number.NaN
  readonly confirmations: JoinConfirmation
  readonly #due: { at: number; run(): void }[] = []

  constructor(interval = INTERVAL, confirmedBy = {}) {
    const isAlone = () => this.isAlone
    const members = {
      get aliveCount() {
        return isAlone() ? 1 : 3
      },
      findAt: () => -1,
      name: () => new Uint8Array(0),
    }
    const toDetector = (mail: ToDetector): void => {
      if (mail.type !== 'ping') return
      this.pings += 1
      this.#due.push({ at: this.now + this.ackAfter, run: () => pings.onAck(mail.pingId) })
    }
    const settings = { probeInterval: interval, requireNodeNames: false, confirmedBy }
    const context = { settings, clock: this, timerLag: this, self: this.self, members }
    const pings = new JoinPings({ toDetector })
    const start = (_ip: string, _port: number, { done, reason }: Exchange) => {
      assert.equal(reason, 'sync')
      this.exchanges.push({ at: this.now, done })
      const { error, findings, after } = this.later
      this.#due.push({ at: this.now + after, run: () => done(error, findings) })
      return this.exchanges.length
    }
    const startWith = (name: Uint8Array, ip: string, port: number, exchange: Exchange) => {
      this.asked.push(textOf(name))
      return start(ip, port, exchange)
    }
    this.confirmations = new JoinConfirmation(context, { start, startWith }, pings, () => this.required)
  }

  /** The result in two words; empty while there is none. */
  get outcome(): string {
    const { result } = this
    if (result === undefined) return ''
    return result.kind === 'confirmed' ? 'confirmed' : `${result.kind} ${result.reason}`
  }

  get detail(): string {
    return this.result === undefined || this.result.kind === 'confirmed' ? '' : this.result.detail
  }

  join(first: PeerEntry = ABSENT, ticket = 0): PendingJoin {
    const pending = this.confirmations.open(ticket, 'deliver')
    this.confirmations.onReached(pending, SEED, first)
    this.confirmations.settle(pending, (result) => {
      assert.equal(this.result, undefined, 'answered twice')
      this.result = result
      this.resultAt = this.now
    })
    return pending
  }

  run(milliseconds: number): void {
    for (const until = this.now + milliseconds; this.now < until; this.now++) {
      for (const one of this.#due.splice(0)) {
        if (one.at > this.now) this.#due.push(one)
        else one.run()
      }
      if (this.now >= this.confirmations.wakeAt) this.confirmations.wake()
    }
  }
}

test("confirms a first join when this node's own alive message comes back", () => {
  const fixture = new JoinFixture()
  fixture.join()
  fixture.run(30)
  assert.equal(fixture.outcome, '')
  fixture.confirmations.onMessage('other')
  assert.equal(fixture.outcome, '', 'a packet alone proves nothing')
  fixture.confirmations.onMessage('own')
  assert.equal(fixture.outcome, 'confirmed')
  assert.deepEqual([fixture.exchanges.length, fixture.confirmations.isWaiting], [0, false])
})

test('confirms a join by a ping that names this node', () => {
  const pinged = new JoinFixture()
  pinged.join()
  pinged.confirmations.onMessage('own')
  assert.equal(pinged.outcome, 'confirmed')
  const pushed = new JoinFixture()
  pushed.join()
  pushed.confirmations.onServed('sync', LISTED)
  assert.equal(pushed.outcome, '', 'TCP alone does not make a member')
  pushed.confirmations.onMessage('other')
  assert.equal(pushed.outcome, 'confirmed')
})

test('starts another push/pull after one interval without confirmation', () => {
  const fixture = new JoinFixture()
  fixture.ackAfter = 3
  fixture.later = { error: '', findings: { peerEntry: LISTED }, after: 5 }
  fixture.join()
  fixture.run(5_000)
  assert.equal(fixture.outcome, 'confirmed')
  assert.ok(fixture.resultAt >= INTERVAL && fixture.resultAt < INTERVAL + 20, `${fixture.resultAt}`)
})

test('reports a firewall when TCP works and no packet ever comes back', () => {
  for (const first of [ABSENT, LISTED]) {
    const fixture = new JoinFixture()
    fixture.later = { error: '', findings: { peerEntry: LISTED }, after: 5 }
    fixture.join(first)
    fixture.run(10_000)
    assert.equal(fixture.outcome, 'unconfirmed firewall')
    assert.equal(fixture.resultAt, 2 * INTERVAL)
    assert.ok(fixture.pings >= 5 && fixture.pings <= 9, `${fixture.pings} pings`)
    assert.ok(fixture.exchanges.length <= 3, `${fixture.exchanges.length} push/pulls`)
  }
})

test('reports a rule when the peer does not list this node in time', () => {
  const fixture = new JoinFixture()
  fixture.ackAfter = 3
  fixture.later = { error: '', findings: { peerEntry: ABSENT }, after: 5 }
  fixture.join()
  fixture.run(10_000)
  assert.equal(fixture.outcome, 'refused rule')
  assert.equal(fixture.resultAt, 2 * INTERVAL)
})

test('reports a taken name when the peer lists it at another live address', () => {
  const elsewhere = peerEntry('elsewhere', '10.0.0.7:7946')
  const early = new JoinFixture()
  early.join(elsewhere)
  early.self.contestedBy = '10.0.0.8:7946'
  early.run(1)
  assert.equal(early.outcome, '')
  early.self.contestedBy = '10.0.0.7:7946'
  early.run(1)
  assert.equal(early.outcome, 'refused name')
  const late = new JoinFixture()
  late.ackAfter = 3
  late.later = { error: '', findings: { peerEntry: elsewhere }, after: 5 }
  late.join(elsewhere)
  late.run(10_000)
  assert.equal(late.detail.includes('10.0.0.7:7946'), true)
  assert.equal(late.resultAt, 2 * INTERVAL)
  // The old owner was dead, and the name moved to this node meanwhile.
  const freed = new JoinFixture()
  freed.ackAfter = 3
  freed.later = { error: '', findings: { peerEntry: LISTED }, after: 5 }
  freed.join(elsewhere)
  freed.run(10_000)
  assert.equal(freed.outcome, 'confirmed')
})

test('leaves a join unconfirmed when the peer is gone', () => {
  const fixture = new JoinFixture()
  fixture.later = { error: 'ECONNREFUSED', findings: {}, after: 5 }
  fixture.join()
  fixture.run(10_000)
  assert.equal(fixture.detail.includes('ECONNREFUSED'), true)
  const gone = new JoinFixture()
  gone.later = { error: '', findings: { peerEntry: peerEntry('gone') }, after: 5 }
  gone.join(peerEntry('gone'))
  gone.run(10_000)
  assert.equal(gone.outcome, 'unconfirmed silent')
})

test('waits for a running push/pull at the deadline', () => {
  const fixture = new JoinFixture()
  fixture.ackAfter = 3
  fixture.later = { error: '', findings: { peerEntry: LISTED }, after: 4_000 }
  fixture.join()
  fixture.run(4_900)
  assert.equal(fixture.outcome, '')
  fixture.run(200)
  assert.equal(fixture.outcome, 'confirmed')
})

test('starts one more push/pull after the process was stopped for too long', () => {
  const stopped = new JoinFixture()
  stopped.join()
  stopped.run(500)
  stopped.now = 60_000
  stopped.run(100)
  assert.equal(stopped.outcome, '')
  stopped.confirmations.onMessage('own')
  assert.equal(stopped.outcome, 'confirmed')
  const alone = new JoinFixture()
  alone.later = { error: 'ECONNREFUSED', findings: {}, after: 5 }
  alone.join()
  alone.run(500)
  alone.now = 60_000
  alone.run(900)
  assert.equal(alone.outcome, '')
  alone.now = 90_000
  alone.run(10)
  assert.equal(alone.outcome, 'unconfirmed silent')
})

test('needs a sign from the joined member when other members are known', () => {
  const fixture = new JoinFixture()
  fixture.isAlone = false
  fixture.ackAfter = 3
  fixture.later = { error: '', findings: { peerEntry: ABSENT }, after: 5 }
  fixture.join()
  for (let i = 0; i < 3; i++) fixture.confirmations.onMessage('own')
  fixture.confirmations.onMessage('own')
  fixture.confirmations.onServed('sync', LISTED)
  assert.equal(fixture.outcome, '')
  fixture.run(4)
  assert.equal(fixture.exchanges.length, 1, 'asked as soon as it acknowledged')
  fixture.run(10_000)
  assert.equal(fixture.outcome, 'refused rule')
  const known = new JoinFixture()
  known.isAlone = false
  known.ackAfter = 3
  known.join(LISTED)
  known.run(5)
  assert.deepEqual([known.outcome, known.exchanges.length], ['confirmed', 0])
})

test('ignores signs of another join', () => {
  const joined = new JoinFixture()
  joined.join()
  joined.confirmations.onServed('join', undefined)
  joined.confirmations.onMessage('own')
  assert.equal(joined.outcome, '')
  const twice = new JoinFixture()
  twice.join()
  twice.confirmations.open(2, 'deliver')
  twice.confirmations.onMessage('own')
  assert.equal(twice.outcome, '')
})

test('ignores an entry of an earlier process in the first state', () => {
  const fixture = new JoinFixture()
  fixture.ackAfter = 3
  fixture.later = { error: '', findings: { peerEntry: peerEntry('older') }, after: 5 }
  fixture.join(peerEntry('older'))
  fixture.run(500)
  assert.equal(fixture.outcome, '')
  fixture.run(1_000)
  assert.equal(fixture.outcome, 'confirmed')
})

test('sends nothing more after a join was cancelled', () => {
  const fixture = new JoinFixture()
  fixture.join(ABSENT, 7)
  fixture.confirmations.cancel(8)
  assert.equal(fixture.outcome, '')
  fixture.confirmations.cancel(7)
  assert.equal(fixture.outcome, 'unconfirmed silent')
  const asked = fixture.pings
  fixture.run(10_000)
  assert.deepEqual(
    [fixture.pings, fixture.exchanges.length, fixture.confirmations.wakeAt],
    [asked, 0, Infinity],
  )
})

test('waits at least one second when the probe interval is short', () => {
  const fixture = new JoinFixture(50)
  fixture.join()
  fixture.run(999)
  assert.equal(fixture.outcome, '')
  fixture.run(100)
  assert.equal(fixture.outcome, 'unconfirmed silent')
})

test('ends a join whose push/pulls all time out', () => {
  const fixture = new JoinFixture()
  fixture.later = { error: 'ETIMEDOUT', findings: {}, after: 10_000 }
  fixture.join()
  fixture.run(60_000)
  assert.deepEqual([fixture.outcome, fixture.exchanges.length], ['unconfirmed silent', 2])
})

/** A join that a seed has confirmed, and that now waits for the servers with these names. */
function awaitingServers(names: string[], later: Partial<JoinFixture['later']>): JoinFixture {
  const fixture = new JoinFixture(INTERVAL, { tags: { role: 'server' } })
  fixture.required = names.map((name, i) => ({
    name: utf8(name),
    address: { ip: `10.0.1.${i}`, port: 7946 },
  }))
  fixture.later = { ...fixture.later, ...later }
  fixture.join(ABSENT, 7)
  fixture.confirmations.onMessage('own')
  return fixture
}

test('asks the members that match confirmedBy in turn, until one lists this member', () => {
  const fixture = awaitingServers(['a', 'b'], { findings: { peerEntry: ABSENT } })
  fixture.run(300)
  fixture.confirmations.onMessage('own')
  fixture.confirmations.onServed('join', undefined)
  assert.equal(fixture.outcome, '')
  fixture.later = { ...fixture.later, findings: { peerEntry: LISTED } }
  fixture.run(300)
  assert.deepEqual([fixture.outcome, fixture.asked, fixture.pings], ['confirmed', ['a', 'b', 'a'], 0])
})

test('reports why no member that matches confirmedBy lists this member', () => {
  const cases: [names: string[], later: Partial<JoinFixture['later']>, outcome: string][] = [
    [[], {}, 'unconfirmed missing'],
    [['a'], { findings: { peerEntry: ABSENT } }, 'refused rule'],
    [['a'], { findings: { peerEntry: peerEntry('elsewhere') } }, 'refused name'],
    [['a'], { findings: { peerEntry: peerEntry('gone') } }, 'refused name'],
    [['a'], { error: 'ECONNREFUSED' }, 'unconfirmed silent'],
    [['a'], { error: 'ETIMEDOUT', after: 10_000 }, 'unconfirmed silent'],
    [['a'], { findings: { peerEntry: LISTED }, after: 4_000 }, 'confirmed'],
  ]
  for (const [names, later, outcome] of cases) {
    const fixture = awaitingServers(names, later)
    fixture.run(30_000)
    assert.equal(fixture.outcome, outcome, JSON.stringify(later))
  }
})

test('cancels a join that waits for confirmedBy', () => {
  const fixture = awaitingServers(['a'], { findings: { peerEntry: LISTED } })
  fixture.confirmations.cancel(7)
  fixture.run(10_000)
  assert.deepEqual([fixture.outcome, fixture.asked], ['unconfirmed silent', ['a']])
})

test('waits longer for the confirmation while its own timers run late', () => {
  const late = new JoinFixture()
  late.slackMs = 1_500
  late.join()
  late.run(10_000)
  assert.equal(late.resultAt, 2 * INTERVAL + 3_000)
})
