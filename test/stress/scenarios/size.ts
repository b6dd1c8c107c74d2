/** Churn and a partition in a cluster of the user's size, without privileges. */

import { messageOf } from '../../../src/util/error-text.ts'
import { checkCapacity } from '../../support/large/capacity.ts'
import { MachineLimit } from '../../support/large/pack.ts'
import { defaultJoinRate, runTrial, type Trial } from '../../support/large/trial.ts'
import { wasSaturated } from '../../support/large/verdict.ts'
import { formatNumber } from '../../support/report/statistics.ts'
import type { Scenario } from '../pool.ts'
import type { RunRecord } from '../record.ts'

const DEFAULT_MEMBERS = 50
const REPLACEMENT_INTERVAL_MS = 1_000
const ABRUPT_EVERY = 4
/** Twice the longest detection time that the manual gives for 1,000 members. */
const LIMIT_MS = 120_000
/** A list must stay right for this time, so that a late false failure counts. */
const HOLD_MS = 5_000
/** The five steps, and a repair before three of them, can each take the limit. */
const MAX_WAITS = 8
/** The steps other than the joins and the churn. */
const EXPECTED_STEPS_MS = 70_000

const STEPS = [
  ['join', 'form a cluster'],
  ['crash', 'detect a killed process'],
  ['deploy', 'have the right list after the churn'],
  ['partition', 'detect the partition'],
  ['heal', 'list each other again when it has healed'],
] as const

const seconds = (ms: number) => `${formatNumber(ms / 1_000)} s`

/** A fault counts against Folkmoot only if the members had the CPU time that they needed. */
export function judge(record: RunRecord, members: number, measurements: Trial['measurements']): void {
  const check = (rule: string, measured: string, faults: readonly number[]) => {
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
    const { ms, missing, saturatedMs } = measurements[index]
    const result = missing === 0 ? '' : `${formatNumber(missing)} list entries were wrong `
    const cores =
      saturatedMs > 0 ? `; the cores were saturated for ${seconds(Math.min(ms, saturatedMs))}` : ''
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

export const size: Scenario = {
  name: 'size',
  title: 'Churn and a partition at your size',
  about: `The members of \`--members\` (default ${DEFAULT_MEMBERS}) share a few processes, and use real sockets on loopback. They form a cluster, and one is killed. Then one is replaced each second, and one in ${ABRUPT_EVERY} of those ends without a leave. Finally their transport cuts the cluster in half, until both halves have detected that. After each step, every member must list exactly those that it can reach within ${LIMIT_MS / 1_000} s. A time counts from the start of its step.`,
  machines: 0,
  needsFirewall: false,
  duration: 30_000,
  timesAt(members = DEFAULT_MEMBERS) {
    const joinsMs = (1_000 * members) / defaultJoinRate(members)
    return { expectedMs: joinsMs + EXPECTED_STEPS_MS, longestMs: joinsMs + MAX_WAITS * LIMIT_MS }
  },
  async play({ record, duration, size: members = DEFAULT_MEMBERS }) {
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
      const { measurements } = await runTrial({
        system: 'Folkmoot',
        members,
        scenarios: STEPS.map(([scenario]) => scenario),
        joinsPerSecond: defaultJoinRate(members),
        repeats: 1,
        idleMs: 0,
        partitionMs: undefined,
        churn: {
          replacements: Math.max(1, Math.ceil(duration / REPLACEMENT_INTERVAL_MS)),
          intervalMs: REPLACEMENT_INTERVAL_MS,
          abruptEvery: ABRUPT_EVERY,
        },
        holdMs: HOLD_MS,
        limitMs: LIMIT_MS,
      })
      judge(record, members, measurements)
    } catch (error) {
      if (!(error instanceof MachineLimit)) throw error
      giveUp(error.message)
    }
  },
}
