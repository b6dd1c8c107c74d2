/**
 * Paces the alarms of a kind that fall due together. They are numbered as they begin. A busy pool or service ends
 * them in order, so the window follows its pace. An alarm that hangs is overtaken, and then takes no place. A fixed
 * limit would delay many punctual alarms, and all behind those that hang.
 */

/** So many can begin beyond the newest that has ended, plus as many as the window has passed in a second. */
const MIN_WINDOW_ALARMS = 128

export class AlarmWindow {
  #begun = 0
  /** The highest number that has ended. */
  #passed = 0
  #passedAtTick = 0
  #passedInLastSecond = 0
  #wasBusyAtTick = false
  #minAlarms = MIN_WINDOW_ALARMS

  get hasRoom(): boolean {
    const pace = Math.max(this.#passedInLastSecond, this.#passed - this.#passedAtTick)
    return this.#begun - this.#passed < this.#minAlarms + pace
  }

  /** Returns the number for `end()`. */
  begin(): number {
    return ++this.#begun
  }

  end(number: number): void {
    this.#passed = Math.max(this.#passed, number)
  }

  lift(): void {
    this.#minAlarms = Number.POSITIVE_INFINITY
  }

  /** Call it each second. If the window has stood still since the last one, all its alarms count as ended. */
  tick(): void {
    const isBusy = this.#begun > this.#passed
    if (this.#wasBusyAtTick && this.#passed === this.#passedAtTick) this.#passed = this.#begun
    this.#wasBusyAtTick = isBusy
    this.#passedInLastSecond = this.#passed - this.#passedAtTick
    this.#passedAtTick = this.#passed
  }
}
