/** The rules on small histories: `a` publishes and calls, and `b` subscribes and answers. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { ECHO, type Entry, type Happening, NEWS, type StopKind } from './history.ts'
import { brokenRules, judge, type Rule } from './rules/index.ts'

/** The start is long over by then, and so is its aftermath. */
const START_AT = -60_000
const END_AT = 60_000

const entry = (at: number, process: string, happening: Happening): Entry => ({ at, process, ...happening })

function start(at: number, process: string, isShared = false): Entry[] {
  return [
    entry(at, process, { type: 'start', member: process[0], port: 1, isShared }),
    entry(at + 100, process, { type: 'created' }),
    entry(at + 100, process, { type: 'view', alive: ['a', 'b'] }),
    ...(process[0] === 'b' ? [entry(at + 100, process, { type: 'ready' })] : []),
  ]
}

const publish = (at: number, number: number) => entry(at, 'a1', { type: 'publish', topic: NEWS, number })
const handle = (at: number, number: number, by = 'b1', topic = NEWS) =>
  entry(at, by, { type: 'handle', topic, from: 'a1', number })
const delivered = (at: number, number: number) => [publish(at, number), handle(at + 1, number)]
const resync = (at: number, members?: string[]) => entry(at, 'b1', { type: 'resync', members })
const lost = (at: number, by = 'b1') => [
  entry(at, by, { type: 'messages-lost', member: 'a' }),
  entry(at, by, { type: 'resync', members: ['a'] }),
]
const stop = (at: number, process: string, how: StopKind) => entry(at, process, { type: 'stop', how })
const drain = (at: number, process: string, how = 'done', running = 0) => [
  stop(at, process, 'drain'),
  entry(at + 2_000, process, { type: 'drained', how, running }),
]
const pause = (at: number, ms: number, process: string, how: 'freeze' | 'block' = 'freeze') => [
  entry(at, process, { type: 'pause', how }),
  entry(at + ms, process, { type: 'resume' }),
]
const stall = (at: number, ms: number, process: string) => entry(at + ms, process, { type: 'stall', ms })
const request = (at: number) => entry(at, 'a1', { type: 'request', number: 1, member: 'b' })
const response = (at: number) => entry(at, 'a1', { type: 'response', number: 1 })
const rejection = (at: number, reason: string, mayHaveRun = true) =>
  entry(at, 'a1', { type: 'rejection', number: 1, reason, mayHaveRun })
const sees = (at: number, change: 'join' | 'leave' | 'failed') =>
  entry(at, 'a1', { type: `member-${change}`, member: 'b' })
const failedCall = (at: number) => entry(at, 'a1', { type: 'call', number: 1, hasFailed: true })

type Part = Entry | Entry[]

function check(
  name: string,
  broken: Rule[],
  parts: Part[],
  { isRolling = false, isShared = false } = {},
): void {
  test(name, () => {
    const ends = ['a1', 'b1'].map((process) => stall(END_AT, 10, process))
    const history = [...start(START_AT, 'a1'), ...start(START_AT, 'b1', isShared), ...parts.flat(), ...ends]
    history.sort((one, other) => one.at - other.at)
    assert.deepEqual(brokenRules(judge(history, { isRolling })), broken)
  })
}

describe('duplicates and order', () => {
  check('accepts messages that arrive once and in order', [], [delivered(0, 1), delivered(10, 2)])
  check('finds a message that arrives twice', ['no duplicate'], [delivered(0, 1), handle(5, 1)])
  check(
    'finds a message that a successor gets again',
    ['no duplicate'],
    [delivered(0, 1), stop(5, 'b1', 'kill'), start(10, 'b2'), handle(200, 1, 'b2')],
  )
  const second = start(START_AT, 'b2', true)
  check('accepts a message in each process of a share', [], [second, delivered(0, 1), handle(1, 1, 'b2')], {
    isShared: true,
  })
  check(
    'finds a request in two processes of a share',
    ['no duplicate'],
    [second, handle(1, 1, 'b1', ECHO), handle(1, 1, 'b2', ECHO)],
    { isShared: true },
  )
  check('finds swapped messages', ['no disorder'], [publish(0, 1), delivered(1, 2), handle(5, 1)])
  check(
    'finds lost headers',
    ['no lost header'],
    [entry(0, 'b1', { type: 'damaged', topic: NEWS, from: 'a1', number: 1 })],
  )
  check('accepts any order across topics', [], [handle(0, 2, 'b1', ECHO), delivered(1, 1)])
})

describe('gaps', () => {
  const gap = [delivered(0, 1), pause(5, 10, 'b1'), publish(10, 2), delivered(1_000, 3)]
  check('accepts a report before the next message', [], [...gap, lost(500)])
  check('finds a gap without a report', ['no silent gap'], gap)
  check('finds a report after the next message', ['no silent gap'], [...gap, lost(1_500)])
  check('finds a report before the lost message', ['no silent gap'], [...gap, lost(8)])
  check('requires messages-lost within a stream', ['no silent gap'], [...gap, resync(500)])
  const tail = [delivered(0, 1), publish(10, 2), stop(20, 'a1', 'kill')]
  check('accepts a lost tail with a resync', [], [...tail, resync(1_000, ['a'])])
  check('finds a lost tail', ['no silent gap'], tail)
  check('finds a resync that names another member', ['no silent gap'], [...tail, resync(1_000, ['c'])])
  check('finds a late resync', ['no silent gap'], [...tail, resync(11_000)])
  check('gives a paused subscriber more time', [], [...tail, pause(30, 5_000, 'b1'), resync(11_000)])
  check('expects no report from a subscriber that stops', [], [...tail, stop(1_000, 'b1', 'kill')])
  check('finds a lost first message', ['no silent gap'], [publish(0, 1), delivered(10, 2)])
  check('ignores messages before the subscription', [], [publish(START_AT + 50, 1), delivered(10, 2)])
  check(
    'ignores messages for another process',
    [],
    [entry(0, 'a1', { type: 'publish', topic: NEWS, number: 1, to: 'b2' })],
  )
})

describe('false reports', () => {
  check('finds messages-lost without a fault', ['no false messages-lost'], [lost(0)])
  check(
    'finds messages-lost long after a fault',
    ['no false messages-lost'],
    [pause(0, 10, 'a1'), lost(7_000)],
  )
  check(
    'finds messages-lost after a blocked event loop',
    ['no false messages-lost'],
    [pause(0, 3_000, 'b1', 'block'), lost(3_100)],
  )
  check(
    'finds messages-lost after a complete drain',
    ['no false messages-lost'],
    [drain(0, 'a1'), lost(3_000)],
  )
  check('accepts messages-lost after an incomplete drain', [], [drain(0, 'a1', 'deadline'), lost(3_000)])
  check('accepts messages-lost after a kill', [], [stop(0, 'a1', 'kill'), lost(3_000)])
  check('accepts messages-lost in a new process', [], [lost(START_AT + 500)])
  check('accepts messages-lost after starvation', [], [stall(0, 3_000, 'a1'), lost(3_100)])
  const ran = [request(0), handle(1, 1, 'b1', ECHO), stop(2, 'b1', 'kill')]
  check(
    'finds mayHaveRun: false after the handler',
    ['no false mayHaveRun'],
    [...ran, rejection(5, 'unreachable', false)],
  )
  check('accepts mayHaveRun: true after the handler', [], [...ran, rejection(5, 'broken')])
  const departure: Rule[] = ['no false departure']
  check('finds the failure of a healthy member', departure, [sees(0, 'failed')])
  check('finds the failure of a blocked member', departure, [
    pause(0, 9_000, 'b1', 'block'),
    sees(8_000, 'failed'),
  ])
  check('accepts the failure of a frozen member', [], [pause(0, 9_000, 'b1'), sees(8_000, 'failed')])
  check('finds a leave after a kill', departure, [stop(0, 'b1', 'kill'), sees(500, 'leave')])
  const replaced = [drain(0, 'b1'), sees(1_000, 'leave'), start(2_100, 'b2'), sees(2_300, 'join')]
  check('accepts a leave and a join', [], replaced)
  check('finds a leave that a successor inherits', departure, [...replaced, sees(2_400, 'leave')])
  check('finds a failure during an announced restart', departure, [
    stop(0, 'b1', 'restart'),
    sees(500, 'failed'),
    start(1_000, 'b2'),
  ])
  check(
    'accepts a failure if the restart is slow',
    [],
    [stop(0, 'b1', 'restart'), sees(5_000, 'failed'), start(6_000, 'b2')],
  )
  check(
    'finds a leave when one process of a share drains',
    departure,
    [drain(0, 'b1'), sees(1_000, 'leave')],
    { isShared: true },
  )
})

describe('progress', () => {
  const restarted = [stop(0, 'b1', 'restart'), start(900, 'b2')]
  check(
    'accepts a failure within 2 s of create()',
    [],
    [...restarted, request(2_900), rejection(7_900, 'timeout')],
  )
  check(
    'finds a timeout after that',
    ['progress'],
    [...restarted, request(3_100), rejection(8_100, 'timeout')],
  )
  check(
    'finds a rejection after that',
    ['progress'],
    [...restarted, request(3_100), rejection(3_101, 'unreachable')],
  )
  check(
    'finds a rejection 2 s after a pause',
    ['progress'],
    [pause(0, 1_000, 'b1'), request(3_100), rejection(3_101, 'broken')],
  )
  check('finds a slow response', ['progress'], [request(0), response(1_500)])
  check('finds a request that never ends', ['progress'], [request(0)])
  check(
    'finds a request that waited long before a kill',
    ['progress'],
    [request(0), stall(1_990, 10, 'b1'), stop(2_000, 'b1', 'kill'), rejection(2_001, 'broken')],
  )
  check(
    'accepts a request that a kill interrupts',
    [],
    [request(0), stop(10, 'b1', 'kill'), rejection(20, 'broken')],
  )
  check(
    'discounts the stalls of both processes',
    [],
    [request(0), stall(0, 400, 'a1'), stall(500, 400, 'b1'), response(1_500)],
  )
  check(
    'discounts simultaneous stalls once',
    ['progress'],
    [request(0), stall(0, 400, 'a1'), stall(0, 400, 'b1'), response(1_500)],
  )
  check(
    'discounts stalls during the recovery',
    [],
    [...restarted, stall(1_500, 500, 'b2'), request(3_100), rejection(3_101, 'unreachable')],
  )
  check(
    'ignores a caller that does not list the member',
    [],
    [entry(-1, 'a1', { type: 'view', alive: ['a'] }), request(0), rejection(1, 'not-alive')],
  )
})

describe('drains', () => {
  const unsent = [delivered(0, 1), publish(1_000, 2), lost(3_000), pause(900, 10, 'b1')]
  check(
    'finds done with a lost message, even if it is reported',
    ['a drain delivers its messages'],
    [...unsent, drain(500, 'a1')],
  )
  check('accepts undelivered', [], [...unsent, drain(500, 'a1', 'undelivered')])
  check('accepts a loss that was reported before the drain', [], [...unsent, drain(4_000, 'a1')])
  check(
    'accepts a subscriber that is killed right after the drain',
    [],
    [publish(1_000, 1), drain(500, 'a1'), stop(2_600, 'b1', 'kill')],
  )
  check(
    'finds done without an earlier message',
    ['a drain handles earlier messages'],
    [publish(0, 1), drain(500, 'b1')],
  )
  check('accepts done without a later message', [], [drain(500, 'b1'), publish(600, 1)])
  check(
    'accepts done if the publisher has crashed',
    [],
    [publish(0, 1), stop(1, 'a1', 'kill'), drain(500, 'b1')],
  )
  check('finds done while a handler runs', ['a drain handles earlier messages'], [drain(0, 'b1', 'done', 1)])
})

describe('rolling deploys', () => {
  const rolling = { isRolling: true }
  check(
    'finds a failed call',
    ['no failed call'],
    [drain(0, 'b1'), request(100), rejection(200, 'broken'), failedCall(200)],
    rolling,
  )
  check(
    'accepts a timeout for lack of CPU time',
    [],
    [request(0), stall(0, 4_500, 'b1'), rejection(5_000, 'timeout'), failedCall(5_000)],
    rolling,
  )
  check('finds undelivered', ['every drain is done'], [drain(0, 'b1', 'undelivered')], rolling)
  check(
    'accepts undelivered for lack of CPU time',
    [],
    [drain(0, 'b1', 'undelivered'), stall(1_000, 500, 'a1')],
    rolling,
  )
  check('finds a drain that is not done', ['every drain is done'], [drain(0, 'b1', 'deadline')], rolling)
})
