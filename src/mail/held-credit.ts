/**
 * Dispatch delivers events before the main thread has finished starting the actors. Without the
 * credit for those deliveries it would never send further ones, so the credit waits here.
 */

import type { DeliveryControl } from './mail.ts'

export class HeldCredit {
  /** One mail of each type, since a later one replaces the earlier ones. */
  readonly #latest = new Map<DeliveryControl['type'], DeliveryControl>()

  add(mail: DeliveryControl): void {
    // Deliveries of earlier actors have the number 0.
    if (mail.type === 'folding' || mail.seq > 0) this.#latest.set(mail.type, mail)
  }

  takeAll(): DeliveryControl[] {
    const all = [...this.#latest.values()]
    this.#latest.clear()
    return all
  }
}
