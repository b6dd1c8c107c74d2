/** What arrives on an actor's sockets between their binding and the actor's `begin`. */

/** As much as a socket's receive buffer may hold. */
const MAX_BYTES = 4 * 2 ** 20
/** The memory of a mail besides its bytes. */
const MAIL_BYTES = 256

export class EarlyInput<Mail extends { type: string; bytes?: Uint8Array }> {
  readonly #held: Mail[] = []
  #bytes = 0

  /** The caller then refuses further input. */
  get isFull(): boolean {
    return this.#bytes >= MAX_BYTES
  }

  add(mail: Mail): void {
    this.#held.push(mail)
    this.#bytes += MAIL_BYTES + (mail.bytes?.length ?? 0)
  }

  takeAll(): Mail[] {
    this.#bytes = 0
    return this.#held.splice(0)
  }
}
