/** The end of a suspicion: which members check the suspect, and what an ack changes. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { suspicionMin } from '../../../../src/gossip/table/protocol-rules.ts'
import { makeCompound } from '../../../../src/wire/framing/packet.ts'
import { alive, dead, hex, LoneGossip, OLD_VERSIONS, suspect } from '../../../support/actors/gossip-alone.ts'
import { watchedBy } from '../../../support/actors/watched-by.ts'

const PEER_PORT = 7_001
const THIRD_PORT = 7_003
/** The suspicion timeout in a cluster of three: four probe intervals. */
const SUSPICION_MS = 4_000
const REFUTATION = alive({ incarnation: 6, name: 'peer', port: PEER_PORT })

/** A cluster of three, 1 ms before the final check of `peer`. */
function beforeFinalCheck(probeTimeout?: number): LoneGossip {
  const lone = new LoneGossip({ probeTimeout })
  lone.receive(
    alive({ incarnation: 5, name: 'peer', port: PEER_PORT }),
    alive({ incarnation: 1, name: 'third', address: [127, 0, 0, 3], port: THIRD_PORT }),
  )
  lone.advance(3_000)
  lone.receive(suspect('peer', 5, 'third'))
  // The check by its watcher.
  lone.answerChecks('silent')
  lone.advance(SUSPICION_MS - 2_001)
  lone.toDetector.length = 0
  return lone
}

const checksOf = (lone: LoneGossip, row = 1) =>
  lone.toDetector.filter((mail) => mail.type === 'check' && mail.row === row).length
const hasFailed = (lone: LoneGossip, name = 'peer') => lone.events.includes(`failed ${name} failed`)

test('checks a suspect once and notifies it four times before it is declared dead', () => {
  const lone = beforeFinalCheck()
  lone.advance(1)
  assert.equal(checksOf(lone), 1)
  lone.advance(1_980)
  assert.equal(checksOf(lone), 1)
  assert.deepEqual(lone.sentTo(PEER_PORT), new Array(4).fill(hex(suspect('peer', 5, 'self'))))
  assert.ok(!hasFailed(lone))
  assert.ok(hasFailed(lone), '10 ms later')
  assert.deepEqual(lone.dialled, [], 'no push/pull with a member that does not answer')
})

for (const [probeTimeout, count] of [
  [200, 4],
  [900, 3],
])
  test(`notifies a suspect ${count} times with a probeTimeout of ${probeTimeout} ms`, () => {
    const lone = beforeFinalCheck(probeTimeout)
    lone.advance(1_981)
    assert.equal(lone.sentTo(PEER_PORT).length, count)
  })

test('does not repeat a final check that is refused', () => {
  const lone = beforeFinalCheck()
  lone.advance(1)
  lone.answerChecks('refused')
  lone.advance(1_900)
  assert.equal(checksOf(lone), 0)
})

test('pulls the state of a suspect that answers', () => {
  const lone = beforeFinalCheck()
  lone.advance(1)
  const checks = lone.toDetector.splice(0)
  lone.answerChecks('alive', [...checks, ...checks])
  assert.deepEqual(
    lone.dialled.map(({ port }) => port),
    [PEER_PORT],
  )
  assert.equal(lone.stats()['folkmoot.appeals-answered'], 1)
})

test('begins the suspicion anew if the suspect answers, although no refutation arrives', () => {
  const lone = beforeFinalCheck()
  lone.advance(1)
  lone.answerChecks('alive')
  lone.advance(SUSPICION_MS - 15)
  assert.deepEqual([checksOf(lone), hasFailed(lone), hasFailed(lone)], [1, false, true])
})

test('repeats the push/pull with each answer, up to four at a time', () => {
  const lone = beforeFinalCheck()
  const dialledAfterAnswer = () => {
    lone.advance(2_000)
    lone.answerChecks('alive')
    return lone.dialled.length
  }
  lone.advance(1)
  lone.answerChecks('alive')
  assert.deepEqual([1, 2, 3, 4].map(dialledAfterAnswer), [2, 3, 4, 4])
})

test('checks a dead message about a suspect that has answered', () => {
  const lone = beforeFinalCheck()
  lone.confirmsDeaths = false
  lone.advance(1)
  lone.answerChecks('alive')
  lone.receive(dead('peer', 5, 'third'))
  assert.deepEqual([checksOf(lone), hasFailed(lone)], [1, false])
})

test('begins the suspicion anew if the suspect answers the check of a dead message', () => {
  const lone = beforeFinalCheck()
  lone.confirmsDeaths = false
  lone.receive(dead('peer', 5, 'third'))
  lone.answerChecks('alive')
  lone.advance(SUSPICION_MS - 15)
  assert.deepEqual([hasFailed(lone), hasFailed(lone)], [false, true])
})

test('does not prolong the suspicion for an ack before its final check', () => {
  const lone = beforeFinalCheck()
  lone.command({ type: 'probe', name: 'peer' })
  lone.answerChecks('alive')
  lone.advance(2_001)
  assert.ok(hasFailed(lone))
})

test('ignores the ack of a member that has refuted, and checks it again at its next suspicion', () => {
  const lone = beforeFinalCheck()
  lone.advance(1)
  lone.receive(REFUTATION, suspect('peer', 6, 'third'))
  lone.answerChecks('alive')
  assert.deepEqual(lone.dialled, [])
  lone.advance(SUSPICION_MS - 2_001)
  lone.toDetector.length = 0
  lone.advance(1)
  assert.equal(checksOf(lone), 1)
})

test('drops the final check if the name moves to another address', () => {
  const lone = beforeFinalCheck()
  lone.advance(1)
  lone.receive(alive({ incarnation: 6, name: 'peer', address: [127, 0, 0, 9], port: 7_009 }))
  lone.answerPings(7_009)
  assert.equal(lone.stats().suspicions, 0)
  lone.advance(5_000)
  assert.deepEqual([lone.stats()['folkmoot.appeals'], hasFailed(lone)], [1, false])
})

test('postpones a death if it wakes late, since a refutation may be unread', () => {
  const lone = beforeFinalCheck()
  lone.advance(1_900)
  lone.wakeLate(600)
  lone.advance(200)
  assert.ok(!hasFailed(lone))
})

test('declares a death at most three turns later in a small cluster, however late its turns are', () => {
  const lone = beforeFinalCheck()
  const turnMs = 2_500
  lone.advance(1_900)
  const timeoutAt = lone.now + 101
  while (lone.stats().suspicions > 0 && lone.now < timeoutAt + 60_000) lone.wakeLate(turnMs)
  const delayMs = lone.now - timeoutAt
  assert.ok(delayMs > turnMs && delayMs <= 3 * turnMs, `${delayMs} ms`)
})

test('keeps the deadlines of its record apart', () => {
  const lone = beforeFinalCheck()
  lone.confirmsDeaths = false
  // The dead message counts 499 ms into the final check, just before its second request.
  const call = lone.command({ type: 'probe', name: 'peer' })
  lone.receive(dead('peer', 5, 'third'))
  lone.advance(1)
  assert.deepEqual([checksOf(lone), lone.replies.has(call), hasFailed(lone)], [3, false, false])
  lone.advance(480)
  assert.ok(hasFailed(lone))
  assert.equal(lone.stats()['folkmoot.appeals'], 1)
})

test('asks other members for a refutation, without accusing the suspect itself', () => {
  const lone = beforeFinalCheck()
  lone.advance(1)
  const question = makeCompound([suspect('peer', 5, 'third'), suspect('peer', 0, 'self')])
  assert.deepEqual(lone.sentTo(THIRD_PORT), [hex(question)])
})

test('answers such a question with the refutation', () => {
  const lone = beforeFinalCheck()
  lone.receive(REFUTATION)
  lone.advance(3_000)
  lone.toDetector.length = 0
  lone.receive(suspect('peer', 0, 'third'))
  assert.deepEqual(lone.sentTo(THIRD_PORT), [hex(REFUTATION)])
  assert.equal(lone.stats().suspicions, 0)
})

/** A cluster of this size. The member in row `r` has the name `m${r}`. */
function clusterOf(size: number) {
  const lone = new LoneGossip()
  lone.confirmsDeaths = false
  const rows = Array.from({ length: size - 1 }, (_, i) => i + 1)
  lone.receive(...rows.map((row) => alive({ incarnation: 1, name: `m${row}`, address: [10, 0, 0, row] })))
  lone.advance(3_000)
  const { members, self } = lone.gossip.context
  const watched = watchedBy(members, self.row)
  const [unwatched] = rows.filter((row) => !watched.includes(row))
  const accuse = (row: number, accusers = ['a', 'b', 'c']) => {
    lone.receive(...accusers.map((accuser) => suspect(`m${row}`, 1, accuser)))
    lone.answerChecks('silent')
  }
  return { lone, rows, watched: watched[0], unwatched, accuse, timeoutMs: suspicionMin(4, size, 1_000) }
}

test('leaves the final check to accusers and watchers in a cluster of more than 16', () => {
  const checks = (size: number, role: 'watched' | 'unwatched', accusers?: string[]) => {
    const cluster = clusterOf(size)
    cluster.accuse(cluster[role], accusers)
    cluster.lone.advance(cluster.timeoutMs)
    return checksOf(cluster.lone, cluster[role])
  }
  assert.equal(checks(16, 'unwatched'), 1)
  assert.equal(checks(17, 'unwatched'), 0)
  assert.equal(checks(17, 'watched'), 1)
  assert.equal(checks(17, 'unwatched', ['a', 'self', 'b']), 1)
})

test('accepts their dead message without a check', () => {
  const { lone, watched, unwatched, accuse, timeoutMs } = clusterOf(17)
  accuse(unwatched)
  lone.advance(timeoutMs)
  lone.receive(dead(`m${unwatched}`, 1, `m${watched}`))
  assert.deepEqual([hasFailed(lone, `m${unwatched}`), checksOf(lone, unwatched)], [true, 0])
})

test('declares a death at most ten intervals and three turns later among 100, however late its turns are', () => {
  const { lone, watched, accuse, timeoutMs } = clusterOf(100)
  const turnMs = 2_500
  accuse(watched)
  const timeoutAt = lone.now + timeoutMs
  lone.advance(timeoutMs - 100)
  while (lone.stats().suspicions > 0 && lone.now < timeoutAt + 60_000) lone.wakeLate(turnMs)
  const delayMs = lone.now - timeoutAt
  assert.ok(delayMs > 3 * turnMs && delayMs <= 10_000 + 3 * turnMs, `${delayMs} ms`)
})

for (const [when, accusers, extraMs] of [
  ['about its unconfirmed suspicion', ['self'], 0],
  ['in its final check', ['a', 'b', 'c'], 2_050],
] as const)
  test(`does not fail a healthy member by an outdated response to a request ${when}`, () => {
    const { lone, unwatched, accuse, timeoutMs } = clusterOf(20)
    accuse(unwatched, [...accusers])
    lone.advance(timeoutMs + extraMs)
    assert.ok(lone.hasGossiped(suspect(`m${unwatched}`, 0, 'self')), 'it has asked')
    lone.receive(dead(`m${unwatched}`, 1, 'self'))
    lone.answerChecks('alive')
    lone.advance(1_000)
    assert.equal(hasFailed(lone, `m${unwatched}`), false)
  })

test('relies on the verdict of another accuser although it has asked about the suspect', () => {
  const { lone, watched, unwatched, accuse, timeoutMs } = clusterOf(20)
  accuse(unwatched, ['self'])
  lone.advance(timeoutMs)
  lone.receive(dead(`m${unwatched}`, 1, `m${watched}`))
  assert.equal(hasFailed(lone, `m${unwatched}`), true)
})

const returned = [dead('x', 1, 'x'), alive({ incarnation: 2, name: 'x' })]
for (const [who, messages] of [
  ['is unknown', []],
  ['is a Serf agent', [alive({ incarnation: 1, name: 'x', versions: OLD_VERSIONS })]],
  ['is suspected', [alive({ incarnation: 1, name: 'x' }), suspect('x', 1, 'a')]],
  ['has just returned', [alive({ incarnation: 1, name: 'x' }), ...returned]],
] as const)
  test(`checks a dead message whose sender ${who}`, () => {
    const { lone, unwatched, accuse, timeoutMs } = clusterOf(20)
    accuse(unwatched)
    lone.advance(timeoutMs)
    lone.receive(...messages, dead(`m${unwatched}`, 1, 'x'))
    assert.deepEqual([hasFailed(lone, `m${unwatched}`), checksOf(lone, unwatched)], [false, 1])
  })

test('checks a dead message whose suspicion had an incarnation that the member has not announced', () => {
  const { lone, watched, unwatched, timeoutMs } = clusterOf(20)
  lone.receive(suspect(`m${unwatched}`, 3, 'a'))
  lone.advance(timeoutMs)
  lone.receive(dead(`m${unwatched}`, 3, `m${watched}`))
  assert.equal(hasFailed(lone, `m${unwatched}`), false)
})

test('checks a dead message that follows its suspicion closely', () => {
  const { lone, watched, unwatched, accuse } = clusterOf(20)
  accuse(unwatched)
  lone.advance(1_000)
  lone.receive(dead(`m${unwatched}`, 1, `m${watched}`))
  assert.deepEqual([hasFailed(lone, `m${unwatched}`), checksOf(lone, unwatched)], [false, 1])
})

type Cluster = ReturnType<typeof clusterOf>

for (const [stress, begin] of [
  ['many members are suspected', ({ rows, accuse }: Cluster) => rows.slice(-8).map((row) => accuse(row))],
  ['its own timers run late', ({ lone }: Cluster) => lone.wakeLate(200)],
] as const)
  describe(`the dead message of a Serf agent, while ${stress}`, () => {
    function reported() {
      const cluster = clusterOf(40)
      cluster.lone.receive(alive({ incarnation: 1, name: 'x', versions: OLD_VERSIONS }))
      begin(cluster)
      cluster.lone.receive(dead(`m${cluster.unwatched}`, 1, 'x'))
      return { ...cluster, name: `m${cluster.unwatched}` }
    }

    test('causes no check', () => {
      const { lone, unwatched } = reported()
      assert.equal(checksOf(lone, unwatched), 0)
    })

    test('does not fail a member whose refutation takes five seconds', () => {
      const { lone, name, unwatched } = reported()
      lone.advance(5_000)
      lone.receive(alive({ incarnation: 2, name, address: [10, 0, 0, unwatched] }))
      lone.advance(60_000)
      assert.equal(hasFailed(lone, name), false)
    })

    test('fails a silent member after the shortest suspicion and its final check', () => {
      const { lone, name, timeoutMs } = reported()
      lone.advance(timeoutMs + 4_100)
      assert.equal(hasFailed(lone, name), true)
    })
  })

/** Twenty members are suspected, and one refutes at each of these times. Returns when a silent one fails. */
function failureTimeAmongRefutations(...timesMs: number[]): number {
  const { lone, rows, accuse, watched } = clusterOf(60)
  const others = rows.filter((row) => row !== watched).slice(0, 20)
  const startedAt = lone.now
  for (const row of [watched, ...others]) accuse(row)
  for (let ms = 0; !hasFailed(lone, `m${watched}`); ms = lone.now - startedAt) {
    if (ms >= timesMs[0]) {
      const row = others[timesMs.length]
      lone.receive(alive({ incarnation: 2, name: `m${row}`, address: [10, 0, 0, row] }))
      timesMs.shift()
    }
    lone.advance(90)
  }
  return Math.round((lone.now - startedAt) / 1_000)
}

describe('among many suspects, whose shortest timeout is 7 s', () => {
  test('a quick refutation postpones no failure', () => assert.equal(failureTimeAmongRefutations(1_000), 7))

  test('a slow refutation gives the others that timeout once more', () =>
    assert.equal(failureTimeAmongRefutations(6_000), 13))

  test('a suspect whose failure was postponed gets another final check', () => {
    const { lone, rows, accuse, watched } = clusterOf(60)
    const [slow, ...others] = rows.filter((row) => row !== watched).slice(0, 20)
    for (const row of [watched, slow, ...others]) accuse(row)
    lone.advance(6_000)
    assert.equal(checksOf(lone, watched), 1)
    lone.receive(alive({ incarnation: 2, name: `m${slow}`, address: [10, 0, 0, slow] }))
    lone.advance(6_500)
    assert.deepEqual([checksOf(lone, watched), hasFailed(lone, `m${watched}`)], [2, false])
  })

  test('slow refutations postpone a failure only until the longest timeout', () => {
    const timesMs = Array.from({ length: 10 }, (_, i) => 5_000 * (i + 1))
    assert.equal(failureTimeAmongRefutations(...timesMs), 43)
  })
})

test('runs the final check four intervals later if no dead message arrives', () => {
  const { lone, unwatched, accuse, timeoutMs } = clusterOf(17)
  accuse(unwatched)
  lone.advance(timeoutMs + 3_985)
  assert.deepEqual([checksOf(lone, unwatched), hasFailed(lone, `m${unwatched}`)], [1, false])
  assert.ok(hasFailed(lone, `m${unwatched}`), '10 ms later')
})

test('gives the check 250 ms if a late confirmation ends the suspicion', () => {
  const { lone, watched, accuse, timeoutMs } = clusterOf(10)
  accuse(watched, ['a', 'b'])
  lone.advance(timeoutMs + 1_000)
  accuse(watched, ['c'])
  lone.advance(235)
  assert.deepEqual([hasFailed(lone, `m${watched}`), hasFailed(lone, `m${watched}`)], [false, true])
})

test('counts a suspicion that times out without all confirmations', () => {
  const { lone, rows, accuse } = clusterOf(10)
  accuse(rows[0])
  accuse(rows[1], ['a', 'b'])
  lone.advance(30_000)
  assert.equal(lone.stats()['memberlist.degraded.timeout'], 1)
})

test('limits the requests for refutations when many suspicions end together', () => {
  const { lone, rows } = clusterOf(200)
  for (const accuser of ['self', 'a', 'b']) lone.receive(...rows.map((row) => suspect(`m${row}`, 1, accuser)))
  lone.advance(30_000)
  assert.equal(lone.events.filter((event) => event.startsWith('failed ')).length, 199)
  const { 'folkmoot.appeals': sent, 'folkmoot.appeals-skipped': skipped } = lone.stats()
  // Each final check takes 2 s, with a request every 0.5 s.
  assert.equal(sent + skipped, 4 * 199)
  assert.ok(sent >= 64 && sent <= 192, `${sent}`)
})
