/** The result of one rule. */

export interface Violation {
  /** The instant in the history to look at. */
  at: number
  text: string
}

export class Finding {
  /** How often the rule applied. */
  observed = 0
  readonly violations: Violation[] = []

  observe(isKept: boolean, at: number, describe: () => string): void {
    this.observed += 1
    if (!isKept) this.violations.push({ at, text: describe() })
  }
}
