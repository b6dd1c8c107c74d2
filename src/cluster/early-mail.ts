/**
 * The actors run, and the port accepts links, before `Cluster.create()` has resolved. Their mail
 * waits here until the process can reply, and the application has had a turn to listen and to
 * subscribe. Events wait in `events/event-queue.ts` instead.
 */

import type { FromRelay, ToFacade } from '../mail/mail.ts'

type Report = Extract<ToFacade, { type: 'main-thread' | 'process-crashed' }>
export type WaitingMail = FromRelay | Report

export class EarlyMail {
  readonly #deliver: (mail: WaitingMail) => void
  /**
   * Undefined once it is open. The relay bounds it: these bytes count as unread, and the relay
   * closes a link that exceeds its limits. A report needs a stall, or the exit of a process.
   */
  #held: WaitingMail[] | undefined = []

  constructor(deliver: (mail: WaitingMail) => void) {
    this.#deliver = deliver
  }

  get isOpen(): boolean {
    return this.#held === undefined
  }

  receive(mail: WaitingMail): void {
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
  discardLinks(): void {
    this.#held = this.#held?.filter(({ type }) => type === 'main-thread' || type === 'process-crashed')
  }
}
