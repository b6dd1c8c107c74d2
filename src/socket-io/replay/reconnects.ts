/** A client of Socket.IO expects to miss events only while it is disconnected, so a loss closes its connection. */

/** A server that loses operations again and again would otherwise keep its clients away. */
const MIN_INTERVAL_MS = 30_000

export interface Connection {
  close(): unknown
}

export class Reconnects {
  readonly #due = new Set<Connection>()
  /** Runs after each round of closings. */
  #pause: NodeJS.Timeout | undefined

  /** Closes the connections now, or at the end of the pause. */
  add(connections: Iterable<Connection>): void {
    for (const connection of connections) this.#due.add(connection)
    if (this.#pause === undefined) this.#closeDue()
  }

  clear(): void {
    clearTimeout(this.#pause)
    this.#pause = undefined
    this.#due.clear()
  }

  readonly #closeDue = (): void => {
    const due = [...this.#due]
    this.clear()
    if (due.length > 0) this.#pause = setTimeout(this.#closeDue, MIN_INTERVAL_MS).unref()
    for (const connection of due) connection.close()
  }
}
