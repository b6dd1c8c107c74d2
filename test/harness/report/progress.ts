/** Progress lines for a list of steps whose costs are known relative to each other. */
export class Progress {
  readonly #log: (line: string) => void
  readonly #totalCost: number
  readonly #startedAt = performance.now()
  #doneCost = 0

  constructor(costs: readonly number[], log: (line: string) => void) {
    this.#log = log
    this.#totalCost = costs.reduce((sum, cost) => sum + cost, 0)
  }

  /** A cost is the expected number of seconds, which the steps so far correct for this machine. */
  async step<Result>(name: string, cost: number, run: () => Promise<Result>): Promise<Result> {
    const elapsed = (performance.now() - this.#startedAt) / 1_000
    const speed = this.#doneCost === 0 ? 1 : elapsed / this.#doneCost
    const minutes = Math.ceil((speed * (this.#totalCost - this.#doneCost)) / 60)
    const percent = Math.floor((100 * this.#doneCost) / this.#totalCost)
    this.#log(`${`${percent}%`.padStart(4)}, about ${minutes} min left: ${name}`)
    const result = await run()
    this.#doneCost += cost
    return result
  }
}
