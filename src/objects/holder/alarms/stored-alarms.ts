/** What a kind does with a key that the poll has found. */

import type { Agreement } from '../../directory/agreement.ts'
import { hashOf } from '../../directory/view.ts'
import type { StorageBatches } from '../../storage/batches.ts'
import type { CallAdmission } from '../admission.ts'
import type { Slots } from '../slots.ts'
import type { StateBudget } from '../state-budget.ts'
import { NEAR_MS, type PolledKind } from './alarm-poll.ts'
import type { Alarms } from './alarms.ts'

interface StoredAlarmsContext {
  readonly slots: Slots
  readonly agreement: Agreement
  readonly admission: CallAdmission
  readonly alarms: Alarms
  readonly batches: StorageBatches
  readonly budget: StateBudget
}

export class StoredAlarms implements PolledKind {
  readonly #context: StoredAlarmsContext

  constructor(context: StoredAlarmsContext) {
    this.#context = context
  }

  get isAwake(): boolean {
    const { agreement, batches } = this.#context
    return agreement.isListed && batches.outage === undefined
  }

  onNear(key: string, untilBegun: boolean): Promise<void> | undefined {
    const { slots, agreement, alarms, budget } = this.#context
    const slot = slots.get(key)
    // Objects with near alarms cannot close, so a later poll opens this key, when those have run.
    if (slot === undefined && budget.hasTooManyOpen && alarms.nextTime <= Date.now() + NEAR_MS)
      return undefined
    if (slot?.activation === undefined)
      return agreement.owns(hashOf(key)) && !alarms.isDelayed(key, Date.now())
        ? this.#open(key, untilBegun)
        : undefined
    // The copy knows of no such alarm, so it may be stale. Then it resets, and the next poll opens the key.
    if (slot.activation.isServing && (slot.alarm ?? Number.POSITIVE_INFINITY) > Date.now() + NEAR_MS)
      void slot.activation.changes.tracked?.confirm()
    return undefined
  }

  async #open(key: string, untilBegun: boolean): Promise<void> {
    const { admission, alarms, batches } = this.#context
    const activation = await admission.wake(key)
    if (activation === undefined) return
    // Otherwise a key whose `open` throws would be loaded at each poll.
    if (!activation.changes.isTracked && batches.outage === undefined)
      alarms.onFailed(key, 'its object does not open')
    else if (untilBegun) await alarms.whenCaughtUp()
  }
}
