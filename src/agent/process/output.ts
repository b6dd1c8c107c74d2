/**
 * Standard output of the agent. Its errors never end the agent: a closed terminal, a full disk, or
 * a reader that ends or hangs only cost lines of the log.
 */
import { closeSync, writeSync } from 'node:fs'
import { isatty } from 'node:tty'

/** The buffer for a slow reader. Further lines are dropped and counted. */
const MAX_QUEUED_BYTES = 4 * 1024 * 1024

export class Output {
  #isBroken = false
  #dropped = 0

  /**
   * Replaces the error listeners of both streams. A short command ends with a closed pipe,
   * but an agent must not.
   */
  ignoreErrors(): void {
    process.stdout.removeAllListeners('error').on('error', () => {
      this.#isBroken = true
    })
    process.stderr.removeAllListeners('error').on('error', () => undefined)
    const terminals = [0, 1, 2].filter((fd) => isatty(fd))
    // At the exit, Node restores the settings of terminals, and aborts if one is gone.
    process.on('exit', () => {
      for (const fd of terminals) if (!isatty(fd)) closeSync(fd)
    })
  }

  write(text: string): void {
    if (this.#isBroken) return this.#writeDirectly(text)
    if (process.stdout.writableLength > MAX_QUEUED_BYTES) {
      this.#dropped += 1
      return
    }
    if (this.#dropped > 0) process.stdout.write(`==> ${this.#dropped} lines were lost: nobody read them\n`)
    this.#dropped = 0
    process.stdout.write(text)
  }

  /**
   * Writes without the stream, which accepts nothing after an error. A full disk can have
   * room again.
   */
  #writeDirectly(text: string): void {
    try {
      writeSync(process.stdout.fd, text)
    } catch {
      // The line is lost.
    }
  }
}
