/** Churn, a lost host and a partition in a cluster of the user's size, without privileges. */

import { messageOf } from '../../../src/util/error-text.ts'
import { checkCapacity } from '../../support/large/capacity.ts'
import { completionCell, courseOf } from '../../support/large/cells.ts'
import { MachineLimit } from '../../support/large/pack.ts'
import { defaultJoinRate, runTrial, type Trial, type TrialOrder } from '../../support/large/trial.ts'
import { wasSaturated } from '../../support/large/verdict.ts'
import { DEFAULT_CONFIGURATION, describeOptions, settingsOf } from '../../support/report/configurations.ts'
import type { Cell, Configuration } from '../../support/report/report.ts'
import { formatNumber, spreadOf } from '../../support/report/statistics.ts'
import { wrongEntriesPlot } from '../../support/report/wrong-entries.ts'
import type { Scenario, SizeOrder } from '../pool.ts'
import type { Figures, RunRecord } from '../record.ts'

const DEFAULT_MEMBERS = 50
const REPLACEMENT_INTERVAL_MS = 1_000
const ABRUPT_EVERY = 4
/** Twice the longest detection time that the manual gives for 1,000 members. */
const LIMIT_MS = 120_000
/** A list must stay right for this time, so that a late false failure counts. */
const HOLD_MS = 5_000
/** The six steps, and a repair before four of them, can each take the limit. */
const MAX_WAITS = 10
/** The steps other than the joins and the churn. */
const EXPECTED_STEPS_MS = 85_000

const STEPS = [
  ['join', 'form a cluster'],
  ['crash', 'detect a killed process'],
  ['deploy', 'have the right list after the churn'],
  ['unreachable', 'detect a lost host'],
  ['partition', 'detect the partition'],
  ['heal', 'list each other again when it has healed'],
] as const

/** One try of one configuration. */
interface Run {
  label: string
  measurements: Trial['measurements']
}

const seconds = (ms: number) => `${formatNumber(ms / 1_000)} s`

/** A fault counts against Folkmoot only if the members had the CPU time that they needed. */
export function judge(record: RunRecord, members: number, { label, measurements }: Run): void {
  const check = (aim: string, measured: string, faults: readonly number[]) => {
    const rule = label === DEFAULT_CONFIGURATION.label ? aim : `${aim}, ${label}`
    if (faults.length === 0) return record.check(rule, measured, 'met')
    if (!faults.every((i) => wasSaturated(measurements, i))) return record.check(rule, measured, 'not met')
    record.inconclusive = 'the cores were saturated'
    record.check(rule, measured, 'not judged')
  }
  for (const [scenario, goal] of STEPS) {
    const rule = `all ${members} members ${goal}`
    const index = measurements.findIndex((one) => one.scenario === scenario)
    if (index < 0) {
      check(rule, 'not played, because the cluster did not come to rest', [measurements.length - 1])
      continue
    }
    const { ms, lastActionMs, missing, saturatedMs } = measurements[index]
    const result = missing === 0 ? '' : `${formatNumber(missing)} list entries were wrong `
    const cores =
      saturatedMs > 0
        ? `; the cores were saturated for ${seconds(Math.min(lastActionMs + ms, saturatedMs))}`
        : ''
    check(rule, `${result}after ${seconds(ms)}${cores}`, missing === 0 ? [] : [index])
  }
  const failures = measurements.flatMap(({ scenario, falseFailures: { members } }, index) =>
    members > 0 ? [{ index, text: `${members} in the step "${scenario}"` }] : [],
  )
  check(
    'no healthy member is declared failed',
    failures.map(({ text }) => text).join(', ') || 'none',
    failures.map(({ index }) => index),
  )
}

function figuresOf(members: number, configurations: readonly Configuration[], runs: readonly Run[]): Figures {
  const labels = configurations.map(({ label }) => label)
  const triesOf = (label: string) => runs.filter((run) => run.label === label).map((run) => run.measurements)
  const rowOf = (measurement: string, cellOf: (tries: Trial['measurements'][]) => Cell) => ({
    measurement,
    ...Object.fromEntries(labels.map((label) => [label, cellOf(triesOf(label))])),
  })
  const times = STEPS.map(([scenario, goal]) =>
    rowOf(`all ${members} members ${goal}, s`, (tries) =>
      completionCell(tries.flat().filter((one) => one.scenario === scenario)),
    ),
  )
  const falseFailures = rowOf(`falsely failed among ${members} members`, (tries) =>
    spreadOf(tries.map((steps) => steps.reduce((sum, step) => sum + step.falseFailures.members, 0))),
  )
  const courses = labels.map((label) => courseOf(label, triesOf(label)[0] ?? []))
  return {
    method: describeOptions(configurations),
    configurations: labels,
    summary: [...times, falseFailures],
    plots: [wrongEntriesPlot(`${members} members`, courses)],
  }
}

function completed({
  members = DEFAULT_MEMBERS,
  configurations = [DEFAULT_CONFIGURATION],
  tries = 1,
}: SizeOrder = {}) {
  return { members, configurations, tries }
}

function orderOf(members: number, churnMs: number, { options }: Configuration): TrialOrder {
  return {
    system: 'Folkmoot',
    members,
    options,
    scenarios: STEPS.map(([scenario]) => scenario),
    joinsPerSecond: defaultJoinRate(members),
    repeats: 1,
    idleMs: 0,
    partitionMs: undefined,
    churn: {
      replacements: Math.max(1, Math.ceil(churnMs / REPLACEMENT_INTERVAL_MS)),
      intervalMs: REPLACEMENT_INTERVAL_MS,
      abruptEvery: ABRUPT_EVERY,
    },
    holdMs: HOLD_MS,
    limitMs: LIMIT_MS,
  }
}

export const size: Scenario = {
  name: 'size',
  title: 'Churn, a lost host and a partition at your size',
  about: `The members of \`--members\` (default ${DEFAULT_MEMBERS}) share a few processes, and use real sockets on loopback. They form a cluster, and one is killed. Then one is replaced each second, and one in ${ABRUPT_EVERY} of those ends without a leave. Their transport then cuts one member off, and finally cuts the cluster in half, until both halves have detected that. After each step, every member must list exactly those that it can reach within ${LIMIT_MS / 1_000} s. A time counts from the last action of its step.`,
  machines: 0,
  needsFirewall: false,
  duration: 30_000,
  timesAt(size, duration) {
    const { members, configurations, tries } = completed(size)
    const scheduledMs = (1_000 * members) / defaultJoinRate(members) + duration
    const total = (waitsMs: number) => configurations.length * tries * (scheduledMs + waitsMs) - duration
    return { expectedMs: total(EXPECTED_STEPS_MS), longestMs: total(MAX_WAITS * LIMIT_MS) }
  },
  async play({ record, duration, size, log }) {
    const { members, configurations, tries } = completed(size)
    record.hasFaults = false
    record.hasErrorLog = false
    const giveUp = (reason: string) => {
      record.inconclusive = reason
      record.check('it is played to its end', reason, 'not judged')
    }
    try {
      checkCapacity(members)
    } catch (error) {
      return giveUp(messageOf(error))
    }
    try {
      const runs: Run[] = []
      const settings = settingsOf({
        members,
        for: duration / 1_000,
        ...configurations[0].options,
      })
      for (let round = 0; round < tries; round++) {
        // They take turns to be first, so that a change in the machine's speed affects both.
        for (const configuration of round % 2 === 0 ? configurations : configurations.toReversed()) {
          const { label } = configuration
          log(`try ${round + 1} of ${tries}, ${label}`)
          const { measurements } = await runTrial(orderOf(members, duration, configuration))
          runs.push({ label, measurements })
          judge(record, members, { label, measurements })
          record.figures = { ...figuresOf(members, configurations, runs), settings }
        }
      }
    } catch (error) {
      if (!(error instanceof MachineLimit)) throw error
      giveUp(error.message)
    }
  },
}
