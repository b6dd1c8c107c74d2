/** The rules of a deployment, as a pure function of its history. */
import type { History } from '../history.ts'
import type { Finding } from './finding.ts'
import { noDamage, noDisorder, noDuplicate } from './handlers.ts'
import { drainDelivers, drainHandles, noSilentGap } from './losses.ts'
import { allDrainsDone, noFailedCall, progress } from './progress.ts'
import { noFalseDeparture, noFalseLoss, noFalseNotRun } from './reports.ts'
import { Timeline } from './timeline.ts'

const ALWAYS = {
  'no duplicate': noDuplicate,
  'no disorder': noDisorder,
  'no lost header': noDamage,
  'no silent gap': noSilentGap,
  'no false messages-lost': noFalseLoss,
  'no false mayHaveRun': noFalseNotRun,
  'no false departure': noFalseDeparture,
  progress,
  'a drain delivers its messages': drainDelivers,
  'a drain handles earlier messages': drainHandles,
}

/** These hold only if every process ends with a drain. */
const ROLLING = {
  'no failed call': noFailedCall,
  'every drain is done': allDrainsDone,
}

export type Rule = keyof typeof ALWAYS | keyof typeof ROLLING

export function judge(history: History, { isRolling }: { isRolling: boolean }): Map<string, Finding> {
  const timeline = new Timeline(history)
  const rules = Object.entries({ ...ALWAYS, ...(isRolling && ROLLING) })
  return new Map(rules.map(([rule, check]) => [rule, check(timeline)]))
}

export function brokenRules(findings: ReadonlyMap<string, Finding>): string[] {
  return [...findings].filter(([, { violations }]) => violations.length > 0).map(([rule]) => rule)
}
