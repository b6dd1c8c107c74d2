/** Plays steps on a deployment under traffic, and returns the history. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { SeededRandom } from '../../../src/util/random.ts'
import { eventually } from '../../support/eventually.ts'
import { Deployment, type DeploymentOptions, type Slot } from './deployment.ts'
import type { Entry, History } from './history.ts'
import { readHistory } from './journal.ts'
import { awaitsReport, REPORT_DUE_MS } from './rules/losses.ts'
import { ANSWER_MS, RECOVERY_MS } from './rules/progress.ts'
import { Timeline } from './rules/timeline.ts'
import { STEPS, type StepName } from './steps.ts'

export interface RunOptions extends Omit<DeploymentOptions, 'callsOwners'> {
  random: SeededRandom
  steps: Iterable<StepName>
  /**
   * A rolling deploy takes the processes in turn, and goes on as soon as a successor is ready.
   * Otherwise the victims are random, and each step begins when all processes are in touch.
   */
  isRolling: boolean
  /** How long the processes may be out of touch before the run ends early. */
  patienceMs?: number
  log(line: string): void
}

export interface Run {
  history: History
  /** Why the run has ended early. Its history can still be judged. */
  error: unknown
  /** How long after the last step all processes were in touch, in ms. */
  inTouchAfter: number | undefined
}

export const PATIENCE_MS = 40_000

export async function run(options: RunOptions): Promise<Run> {
  const deployment = new Deployment({ ...options, callsOwners: options.isRolling })
  let error: unknown
  let inTouchAfter: number | undefined
  try {
    await playSteps(deployment, options)
    const endedAt = performance.now()
    await deployment.inTouch(options.patienceMs ?? PATIENCE_MS)
    inTouchAfter = performance.now() - endedAt
    await observeAftermath(options.folder)
  } catch (thrown) {
    error = thrown
  }
  await deployment.close()
  return { history: readHistory<Entry>(options.folder), error, inTouchAfter }
}

async function playSteps(deployment: Deployment, options: RunOptions): Promise<void> {
  const { random, steps, isRolling, patienceMs = PATIENCE_MS, log } = options
  const { slots } = deployment
  const pick = (among: readonly Slot[]) => among[random.below(among.length)]
  await deployment.startAll()
  let count = 0
  for (const name of steps) {
    if (count === 0 || !isRolling) await deployment.inTouch(patienceMs)
    const victim = isRolling ? slots[count % slots.length] : pick(slots)
    const other = pick(slots.filter(({ member }) => member !== victim.member))
    log(`step ${++count}, ${name}: ${victim.instance.label}`)
    await STEPS[name]({ deployment, victim, other, random: random.fork() })
  }
}

/** The traffic goes on until the rules apply to the last step too. */
async function observeAftermath(folder: string): Promise<void> {
  await sleep(RECOVERY_MS + ANSWER_MS)
  const isSettled = () => !awaitsReport(new Timeline(readHistory<Entry>(folder)))
  await eventually('all losses are reported', isSettled, { within: 3 * REPORT_DUE_MS, every: 1_000 })
}
