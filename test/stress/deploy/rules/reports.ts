/** Reports of loss and of departures need a cause, and `mayHaveRun: false` must be correct. */
import { ECHO, type EntryOf } from '../history.ts'
import { Finding } from './finding.ts'
import type { Disturbance, Life, Timeline } from './timeline.ts'

/** A report can follow the end of its cause by this long: the longest backoff of a link, and a second. */
const AFTERMATH_MS = 6_000
/** An announced restart that takes less causes no failure. */
const RESTART_GRACE_MS = 4_000

function recentDisturbances(timeline: Timeline, observer: Life, member: string, at: number): Disturbance[] {
  const clock = timeline.clock(observer.member, member)
  return timeline
    .disturbances(observer.member, member)
    .filter(({ from, until }) => from <= at && !clock.exceeds(until, at, AFTERMATH_MS))
}

export function noFalseLoss(timeline: Timeline): Finding {
  const finding = new Finding()
  for (const observer of timeline.lives) {
    const canLose = ({ kind, life }: Disturbance) => {
      if (kind === 'start') return life === observer
      if (kind === 'drain') return life.all('drained').some(({ how }) => how !== 'done')
      return kind !== 'block'
    }
    for (const { member, at } of observer.all('messages-lost')) {
      const hasCause = recentDisturbances(timeline, observer, member, at).some(canLose)
      finding.observe(hasCause, at, () => `${observer.label} got messages-lost of ${member} without a fault`)
    }
  }
  return finding
}

export function noFalseNotRun({ lives }: Timeline): Finding {
  const finding = new Finding()
  const handlers = new Map<string, string>()
  for (const life of lives)
    for (const { topic, from, number } of life.all('handle'))
      if (topic === ECHO) handlers.set(`${from} ${number}`, life.label)
  for (const caller of lives) {
    for (const { number, reason, mayHaveRun, at } of caller.all('rejection')) {
      if (mayHaveRun) continue
      const handler = handlers.get(`${caller.label} ${number}`)
      const describe = () =>
        `request ${number} of ${caller.label} ran in ${handler}, but was ${reason} with mayHaveRun: false`
      finding.observe(handler === undefined, at, describe)
    }
  }
  return finding
}

type Departure = EntryOf<'member-leave' | 'member-failed'>

export function noFalseDeparture(timeline: Timeline): Finding {
  const finding = new Finding()
  for (const observer of timeline.lives) {
    for (const departure of [...observer.all('member-leave'), ...observer.all('member-failed')]) {
      const { type, member, at } = departure
      const hasCause = recentDisturbances(timeline, observer, member, at).some((disturbance) =>
        explains(disturbance, departure, observer, timeline),
      )
      finding.observe(hasCause, at, () => `${observer.label} got ${type} of ${member}, which ran undisturbed`)
    }
  }
  return finding
}

function explains(
  disturbance: Disturbance,
  departure: Departure,
  observer: Life,
  timeline: Timeline,
): boolean {
  const { kind, life, from, until } = disturbance
  const { type, member } = departure
  if (kind === 'freeze') return type === 'member-failed'
  if (life.member !== member || isSuperseded(disturbance, departure, observer, timeline)) return false
  if (kind === 'kill') return type === 'member-failed'
  // The other process of a share keeps the member alive.
  if (life.isShared) return false
  if (kind === 'restart') return type === 'member-failed' && until - from > RESTART_GRACE_MS
  return kind === 'drain' && type === 'member-leave'
}

/** Whether the observer has seen the member depart and its successor join, so that the stop is accounted for. */
function isSuperseded(
  { from }: Disturbance,
  { member, at }: Departure,
  observer: Life,
  { lives }: Timeline,
): boolean {
  const successor = lives.find((life) => life.member === member && life.startedAt > from)
  if (successor === undefined) return false
  const since = (type: 'member-join' | Departure['type'], start: number) =>
    observer.all(type).filter((event) => event.member === member && event.at >= start && event.at < at)
  const departures = [...since('member-leave', from), ...since('member-failed', from)]
  return since('member-join', successor.startedAt).some((join) => departures.some((one) => one.at <= join.at))
}
