/** Progress lines on standard error, for steps whose durations are roughly known. */

/** After this time without a line, a reminder shows the time left. */
const MAX_SILENCE_MS = 30_000

export class Progress {
  readonly #steps: readonly { name: string; seconds: number }[]
  #index = -1
  #stepEndsAt = 0
  #reminder: NodeJS.Timeout | undefined

  constructor(steps: readonly { name: string; seconds: number }[]) {
    this.#steps = steps
  }

  nextStep(): void {
    this.#index += 1
    this.log('starting', this.#steps[this.#index].seconds)
  }

  /** `secondsLeft` replaces the estimate for the current step. */
  log(line: string, secondsLeft?: number): void {
    if (secondsLeft !== undefined) this.#stepEndsAt = performance.now() + 1_000 * secondsLeft
    const { name } = this.#steps[this.#index]
    console.error(`[${this.#index + 1}/${this.#steps.length}, ${this.#timeLeft()}] ${name}: ${line}`)
    clearTimeout(this.#reminder)
    this.#reminder = setTimeout(() => this.log('still running'), MAX_SILENCE_MS).unref()
  }

  #timeLeft(): string {
    const later = this.#steps.slice(this.#index + 1).reduce((sum, { seconds }) => sum + seconds, 0)
    const current = (this.#stepEndsAt - performance.now()) / 1_000
    if (current > 0) return `about ${Math.ceil((current + later) / 60)} min left`
    return later > 0 ? `over ${Math.ceil(later / 60)} min left` : 'longer than expected'
  }
}
