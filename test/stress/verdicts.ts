/**
 * Judges the record of a stress run. Each verdict states the result in one line, and names the
 * members that broke the rule.
 */
import { formatNumber, growthOf } from '../support/report/statistics.ts'
import { type Check, deliveriesTo, type MemorySample, type MemorySeries, type RunRecord } from './record.ts'

export interface Verdict {
  /** What must be so. */
  aim: string
  verdict: 'met' | 'not met' | 'not judged'
  measured: string
}

const MIB = 2 ** 20
/** Bytes an hour. */
export const MAX_GROWTH_BYTES_PER_HOUR = MIB
/** A shorter run proves nothing about an hour. */
const MIN_SPAN_MS = 20 * 60_000
/**
 * The share of a run that does not count. For half an hour tables grow to their size, the first
 * members are forgotten, and V8 compiles functions that are called rarely.
 */
const WARMING_UP = 0.4
const MIN_WARM_UP_MS = 10 * 60_000
const MAX_LISTED_NAMES = 4

/** One verdict for each part of the record in which something happened. */
export function verdictsOf(record: RunRecord): Verdict[] {
  return [
    // Some scenarios have no members in processes, and check failures themselves.
    ...(record.members.size > 0 ? [noFalseFailure(record)] : []),
    ...(record.hasErrorLog ? [noError(record)] : []),
    ...(record.eventsSent > 0 ? [nothingTwice(record)] : []),
    ...(record.restarts.length > 0 ? [noLostSnapshot(record)] : []),
    ...checked(record.checks),
    ...(record.hasFaults ? [oneView(record)] : []),
    ...(record.memory.size > 0 ? [flatMemory([...record.memory.values()])] : []),
  ]
}

/** One verdict for each condition, however often it was checked. It is met if it always was. */
function checked(checks: readonly Check[]): Verdict[] {
  return [...new Set(checks.map(({ what }) => what))].map((aim) => {
    const all = checks.filter(({ what }) => what === aim)
    const worst =
      all.find(({ outcome }) => outcome === 'not met') ?? all.find(({ outcome }) => outcome !== 'met')
    const times = all.length > 1 ? `${all.length} times; ` : ''
    const { measured, outcome } = worst ?? all[all.length - 1]
    return { aim, measured: `${times}${measured}`, verdict: outcome }
  })
}

export function noFalseFailure(record: RunRecord): Verdict {
  const found = record.falseFailures
  const said = found.map(({ who, by }) => `${who} by ${by}`)
  const left = record.failuresLeftOut > 0 ? `, and ${record.failuresLeftOut} that were not kept` : ''
  return judged(
    'no false failure of a healthy member',
    found.length === 0 && record.failuresLeftOut === 0,
    `${new Set(found.map(({ who }) => who)).size} of ${record.members.size} members${named(said)}${left}`,
  )
}

export function noError({ errors }: RunRecord): Verdict {
  const measured = `${errors.length} errors${named(errors)}`
  return judged('no crash, no error and no lost name in Folkmoot', errors.length === 0, measured)
}

export function nothingTwice({ received, past, eventsSent }: RunRecord): Verdict {
  const lives = [past, ...[...received].map(([life, counts]) => deliveriesTo(life, counts))]
  const twice = lives.flatMap((one) => one.twice)
  const deliveries = lives.reduce((sum, one) => sum + one.deliveries, 0)
  const measured = `${twice.length} of ${formatNumber(deliveries)} deliveries of ${formatNumber(eventsSent)} events${named(twice)}`
  return judged('no event delivered twice', twice.length === 0 && deliveries > 0, measured)
}

export function noLostSnapshot({ restarts }: RunRecord): Verdict {
  const lost = restarts.filter(({ backAfter, within }) => backAfter === undefined || backAfter > within)
  const slowest = Math.max(0, ...restarts.map(({ backAfter }) => backAfter ?? 0))
  const measured = `${lost.length} of ${restarts.length} restarts; the slowest knew its cluster after ${formatNumber(Math.round(slowest))} ms`
  return judged('no lost snapshot', lost.length === 0, `${measured}${named(lost.map(({ who }) => who))}`)
}

export function oneView({ recoveries }: RunRecord): Verdict {
  const late = recoveries.filter(({ agreedAfter, bound }) => agreedAfter === undefined || agreedAfter > bound)
  const bound = Math.max(0, ...recoveries.map((one) => one.bound))
  const slowest = Math.max(0, ...recoveries.map(({ agreedAfter }) => agreedAfter ?? Number.POSITIVE_INFINITY))
  const aim = `one view everywhere within ${bound / 1000} s after the faults`
  if (recoveries.length === 0) return judged(aim, false, 'the faults never ended')
  const times = recoveries.length > 1 ? `, the slowest of ${recoveries.length} times` : ''
  const measured =
    late.length === 0 ? `after ${formatNumber(Math.round(slowest))} ms${times}` : 'not in that time'
  return judged(aim, late.length === 0, `${measured}${named(late.flatMap(({ differing }) => differing))}`)
}

/**
 * Judges Folkmoot only, by the memory that its threads hold after garbage collection, without
 * compiled code. V8 goes on compiling for more than an hour, and resident memory depends on the
 * allocator, so both are only reported. A run that is too short or too noisy is not judged.
 */
export function flatMemory(all: readonly MemorySeries[]): Verdict {
  const aim = `memory grows by less than ${MAX_GROWTH_BYTES_PER_HOUR / MIB} MB an hour`
  const ours = all.filter(({ kind }) => kind === 'folkmoot')
  const slopes = ours.map(({ who, samples }) => ({
    who,
    ...growthOf(heldOf(settled(samples))),
    code: growthOf(codeOf(settled(samples))).perHour,
  }))
  const spans = ours.map(({ samples }) => spanOf(settled(samples)))
  const told = slopes.map(({ who, perHour, error, code }) => {
    const ofCode = code === 0 ? '' : ` (and code ${formatNumber(code / MIB)})`
    return `${who} ${formatNumber(perHour / MIB)} ± ${formatNumber(error / MIB)}${ofCode}`
  })
  const most = Math.max(...ours.flatMap(({ samples }) => samples.map(({ bytes }) => bytes)))
  const resident = `resident at most ${formatNumber(Math.round(most / MIB))} MiB`
  const measured = told.length === 0 ? 'no member was sampled' : `MB an hour: ${told.join(', ')}; ${resident}`
  if (slopes.length === 0 || Math.min(...spans) < MIN_SPAN_MS) {
    return { aim, measured: `too short to tell; ${measured}`, verdict: 'not judged' }
  }
  if (slopes.some(({ perHour, error }) => perHour - error > MAX_GROWTH_BYTES_PER_HOUR)) {
    return { aim, measured, verdict: 'not met' }
  }
  const isNoisy = slopes.some(({ error }) => error > MAX_GROWTH_BYTES_PER_HOUR)
  return isNoisy
    ? { aim, measured: `too noisy to tell; ${measured}`, verdict: 'not judged' }
    : { aim, measured, verdict: 'met' }
}

function settled(samples: readonly MemorySample[]): MemorySample[] {
  const from = (samples.at(0)?.at ?? 0) + Math.max(WARMING_UP * spanOf(samples), MIN_WARM_UP_MS)
  return samples.filter(({ at }) => at >= from)
}

/** Memory held by the threads, or resident memory if they did not report any. */
function heldOf(samples: readonly MemorySample[]): MemorySample[] {
  return samples.map(({ at, bytes, held = bytes, code = 0 }) => ({ at, bytes: held - code }))
}

function codeOf(samples: readonly MemorySample[]): MemorySample[] {
  return samples.map(({ at, code = 0 }) => ({ at, bytes: code }))
}

function spanOf(samples: readonly MemorySample[]): number {
  return (samples.at(-1)?.at ?? 0) - (samples.at(0)?.at ?? 0)
}

function named(names: readonly string[]): string {
  if (names.length === 0) return ''
  const more = names.length > MAX_LISTED_NAMES ? `, and ${names.length - MAX_LISTED_NAMES} more` : ''
  return `: ${names.slice(0, MAX_LISTED_NAMES).join(', ')}${more}`
}

function judged(aim: string, isMet: boolean, measured: string): Verdict {
  return { aim, measured, verdict: isMet ? 'met' : 'not met' }
}
