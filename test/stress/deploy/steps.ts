/** What can happen to a process under traffic. Each step ends with a running process in each slot. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Random } from '../../../src/util/random.ts'
import { eventually } from '../../support/eventually.ts'
import type { Deployment, Slot } from './deployment.ts'

export interface Stage {
  deployment: Deployment
  victim: Slot
  /** A process of another member. */
  other: Slot
  random: Random
}

/** The longest freeze exceeds the suspicion timeout, so that some end in a failure. */
const MAX_FREEZE_MS = 7_000
const MAX_BLOCK_MS = 3_000
/** It outlasts the timeout of a request, and ends while a drain that has waited for its tag is leaving. */
const PAUSE_DURING_DRAIN_MS = 6_000
/** It outlasts the 5 s that a drain waits for its tag to be seen, the leave and the short waits, but not the deadline. */
const LONG_BLOCK_MS = 11_000

function replace({ deployment, victim, random }: Stage, hasNewPort = random.below(2) === 0): Promise<void> {
  return deployment.replace(victim, { isBusy: random.below(3) > 0, hasNewPort })
}

async function drain(stage: Stage): Promise<void> {
  await stage.deployment.stop(stage.victim, 'drain')
  await replace(stage)
}

/** A new process drains at once, so its link to the blocked subscriber has not opened yet. */
async function shortLife(stage: Stage, blockMs: number): Promise<void> {
  const { deployment, victim, other } = stage
  await deployment.stop(victim, 'drain')
  let drained: Promise<void> | undefined
  await deployment.blocked(other, async () => {
    await deployment.replace(victim, {})
    drained = deployment.stop(victim, 'drain')
    await Promise.race([drained, sleep(blockMs)])
  })
  await drained
  await replace(stage)
}

export const STEPS = {
  drain,

  /** Callers go on dialling, so their links arrive while the application is busy during `create()`. */
  async 'announced restart'({ deployment, victim }) {
    await deployment.stop(victim, 'announceRestart')
    await deployment.replace(victim, { isBusy: true })
  },

  async kill(stage) {
    await stage.deployment.kill(stage.victim)
    await replace(stage, false)
  },

  async 'kill and new port'(stage) {
    await stage.deployment.kill(stage.victim)
    await replace(stage, true)
  },

  freeze: ({ deployment, victim, random }) => deployment.freeze(victim, random.next() * MAX_FREEZE_MS),

  block: ({ victim, random }) => victim.instance.calls.call('block', random.next() * MAX_BLOCK_MS),

  /** The news of the leave still circulates when the successor joins. */
  async 'kill during a leave'(stage) {
    const { deployment, victim, other } = stage
    victim.instance.calls.call('drain').catch(() => undefined)
    if (!victim.isShared) {
      const hasLeft = () => other.instance.calls.call('hasLeft', victim.member)
      await eventually(`${victim.member} leaves`, hasLeft, { every: 10 })
    }
    await deployment.kill(victim)
    await replace(stage, true)
  },

  async 'drain with a backlog'(stage) {
    const { member, instance } = stage.victim
    await stage.other.instance.calls.call('publishBacklog', instance.label, member, instance.processId)
    await drain(stage)
  },

  'short life beside a blocked subscriber': (stage) => shortLife(stage, PAUSE_DURING_DRAIN_MS),

  'short life beside a long block': (stage) => shortLife(stage, LONG_BLOCK_MS),

  async 'drain beside a frozen subscriber'(stage) {
    const { deployment, victim, other, random } = stage
    const frozen = deployment.freeze(other, random.next() * PAUSE_DURING_DRAIN_MS)
    await Promise.all([frozen, deployment.stop(victim, 'drain')])
    await replace(stage)
  },
} satisfies Record<string, (stage: Stage) => Promise<unknown>>

export type StepName = keyof typeof STEPS

export const STEP_NAMES = Object.keys(STEPS).filter((name): name is StepName => name in STEPS)
