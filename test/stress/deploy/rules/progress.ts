/** A member that is listed as alive answers, and a rolling deploy fails no call. */
import type { EntryOf } from '../history.ts'
import { Finding } from './finding.ts'
import type { Life, Span, Timeline } from './timeline.ts'

/** A member has this long after `create()` or a pause. */
export const RECOVERY_MS = 2_000
/** After that, a request that waits longer counts as unanswered. */
export const ANSWER_MS = 1_000
/** A process publishes to the end of its drain. With such stalls before that end, a message can still be in flight. */
const STARVED_DRAIN = { withinMs: 2_000, stalledMs: 200 }

type Outcome = EntryOf<'response' | 'rejection'>

function outcomesOf(caller: Life): Map<number, Outcome> {
  return new Map([...caller.all('response'), ...caller.all('rejection')].map((one) => [one.number, one]))
}

/** The times in which a caller cannot expect an answer of a member. */
function exemptions(timeline: Timeline, caller: Life, member: string): Span[] {
  const clock = timeline.clock(caller.member, member)
  const hindersCaller = (kind: string, life: Life) =>
    life === caller ? kind !== 'start' : life.isShared && (kind === 'kill' || kind === 'freeze')
  return timeline
    .disturbances(caller.member, member)
    .filter(({ kind, life }) => life.member === member || hindersCaller(kind, life))
    .map(({ from, until }) => ({ from, until: clock.after(until, RECOVERY_MS) }))
}

export function progress(timeline: Timeline): Finding {
  const finding = new Finding()
  for (const caller of timeline.lives) {
    const outcomes = outcomesOf(caller)
    for (const member of new Set(caller.all('request').map((request) => request.member))) {
      const clock = timeline.clock(caller.member, member)
      const exempt = exemptions(timeline, caller, member)
      for (const { number, at } of caller.all('request').filter((request) => request.member === member)) {
        if (!caller.listsAlive(member, at)) continue
        const calmUntil = exempt.reduce(
          (end, one) => (one.until < at ? end : Math.min(end, one.from)),
          timeline.endsAt,
        )
        if (calmUntil <= at) continue
        const outcome = outcomes.get(number)
        const waitedUntil = Math.min(outcome?.at ?? calmUntil, calmUntil)
        // A timeout counts by the time that the processes had for the request.
        const isRefused =
          outcome?.type === 'rejection' && outcome.at < calmUntil && outcome.reason !== 'timeout'
        const isKept = !isRefused && !clock.exceeds(at, waitedUntil, ANSWER_MS)
        finding.observe(
          isKept,
          at,
          () => `request ${number} of ${caller.label} to ${member} ${fate(outcome, at)}`,
        )
      }
    }
  }
  return finding
}

function fate(outcome: Outcome | undefined, sentAt: number): string {
  if (outcome === undefined) return 'never ended'
  const how = outcome.type === 'response' ? 'was answered' : `failed with ${outcome.reason}`
  return `${how} after ${Math.round(outcome.at - sentAt)} ms`
}

export function noFailedCall(timeline: Timeline): Finding {
  const finding = new Finding()
  for (const caller of timeline.lives) {
    const outcomes = outcomesOf(caller)
    const requests = new Map(caller.all('request').map((request) => [request.number, request]))
    // The run ends by killing all processes, one after the other.
    const endsAt = caller.all('stop').find(({ how }) => how === 'kill')?.at ?? timeline.endsAt
    for (const { number, hasFailed, at } of caller.all('call').filter((call) => call.at <= endsAt)) {
      const { member = '', at: sentAt = at } = requests.get(number) ?? {}
      const outcome = outcomes.get(number)
      const isTimeout = outcome?.type === 'rejection' && outcome.reason === 'timeout'
      const wasStarved = isTimeout && !timeline.clock(caller.member, member).exceeds(sentAt, at, ANSWER_MS)
      const describe = () => `request ${number} of ${caller.label} to ${member} ${fate(outcome, sentAt)}`
      finding.observe(!hasFailed || wasStarved, at, describe)
    }
  }
  return finding
}

export function allDrainsDone(timeline: Timeline): Finding {
  const finding = new Finding()
  const clock = timeline.clock(...new Set(timeline.lives.map(({ member }) => member)))
  const { withinMs, stalledMs } = STARVED_DRAIN
  for (const life of timeline.lives) {
    for (const { how, at } of life.all('drained')) {
      const wasStarved = how === 'undelivered' && !clock.exceeds(at - withinMs, at, withinMs - stalledMs)
      finding.observe(how === 'done' || wasStarved, at, () => `the drain of ${life.label} returned ${how}`)
    }
  }
  return finding
}
