/** The slots of a kind by key. Each is also in the list that its state calls for, ordered by time. */
import type { Activation, ObjectSlot } from '../activation/activation.ts'
import { SlotList } from '../directory/slot.ts'

export class Slots extends Map<string, ObjectSlot> {
  /** Open objects without work, by their last use. */
  readonly idle = new SlotList<Activation>()
  /** Objects that open, run a call or close, by their last progress. It includes duplicates. */
  readonly working = new SlotList<Activation>()
  /** Objects that only a stream or `waitUntil()` keeps open. */
  readonly pinned = new SlotList<Activation>()
  readonly kept = new SlotList<Activation>()
  readonly tombstones = new SlotList<Activation>()

  get objectCount(): number {
    return this.idle.size + this.working.size + this.pinned.size
  }

  /** False for a duplicate, whose key may have another slot already. */
  isCurrent(slot: ObjectSlot): boolean {
    return this.get(slot.key) === slot
  }

  /** Call it after each change of a slot. `hasProgressed` renews its time, even if its list stays. */
  relist(slot: ObjectSlot, now: number, hasProgressed: boolean): void {
    const list = this.#listFor(slot)
    if (list === undefined) slot.list?.remove(slot)
    else if (hasProgressed || list !== slot.list) list.append(slot, now)
  }

  #listFor(slot: ObjectSlot): SlotList<Activation> | undefined {
    const { activation } = slot
    if (activation === undefined)
      return slot.content && (slot.content.name === 'kept' ? this.kept : this.tombstones)
    if (activation.state.name !== 'serving' || activation.calls.running > 0) return this.working
    return activation.calls.pins > 0 ? this.pinned : this.idle
  }
}
