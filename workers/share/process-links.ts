/** The links that gossip relays to one attached process, which may use no others. */
import type { ToMainThread, ToRelay } from '../../src/mail/mail.ts'

export class ProcessLinks {
  /** By stream: the bytes that the process was sent, and those that it has reported as read. */
  readonly #links = new Map<number, { passed: number; read: number }>()

  has(stream: number): boolean {
    return this.#links.has(stream)
  }

  /** Call this for all mail to the process. */
  onMail(mail: ToMainThread): void {
    if (mail.type === 'link-accepted') this.#links.set(mail.stream, { passed: 0, read: 0 })
    else if (mail.type === 'link-closed') this.#links.delete(mail.stream)
    else if (mail.type === 'link-data') {
      const link = this.#links.get(mail.stream)
      if (link !== undefined) link.passed += mail.bytes.length
    }
  }

  /** Returns false for an impossible count, which would falsify the limit that all links share. */
  onWrite({ stream, read }: Extract<ToRelay, { type: 'link-write' }>): boolean {
    const link = this.#links.get(stream)
    if (link === undefined || read < link.read || read > link.passed) return false
    link.read = read
    return true
  }
}
