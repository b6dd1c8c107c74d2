/**
 * The port accepts links before `Cluster.create()` has resolved. Their mail waits here until the
 * process can reply, and the application has had a turn to subscribe.
 */

import type { FromRelay } from '../mail/mail.ts'

export class EarlyLinkMail {
  readonly #deliver: (mail: FromRelay) => void
  /**
   * Undefined once it is open. The relay bounds it: these bytes count as unread, and the relay
   * closes a link that exceeds its limits.
   */
  #held: FromRelay[] | undefined = []

  constructor(deliver: (mail: FromRelay) => void) {
    this.#deliver = deliver
  }

  receive(mail: FromRelay): void {
    const held = this.#held
    // The keys are for outbound links, which do not wait.
    if (held === undefined || mail.type === 'link-keys') this.#deliver(mail)
    // The caller frees the bytes when this returns.
    else if (mail.type === 'link-data') held.push({ ...mail, bytes: new Uint8Array(mail.bytes) })
    else if (mail.type === 'link-processes') {
      // The first subscription must wait for the `senders`. The held links need only the list.
      this.#deliver(mail)
      held.push({ type: mail.type, processes: mail.processes })
    } else held.push(mail)
  }

  /** Delivers the held mail in order, and later mail immediately. */
  open(): void {
    const held = this.#held ?? []
    this.#held = undefined
    for (const mail of held) this.#deliver(mail)
  }

  /**
   * The actors have ended with their sockets, and the next ones reuse the numbers of the streams.
   * The senders see their links break, and report what they had sent as lost.
   */
  discard(): void {
    if (this.#held !== undefined) this.#held = []
  }
}
