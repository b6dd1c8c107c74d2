/** Counts how often each rule held and how often it was broken. */
import type { Rule } from './contract.ts'

const MAX_EXAMPLE_CHARACTERS = 200

export interface Count {
  observed: number
  broken: number
  /** The first violation, or else the last measurement. */
  example: string
}

export class Tally {
  readonly counts = new Map<Rule, Count>()

  /** `violation` is called only if the rule is broken. */
  observe(rule: Rule, holds: boolean, violation: () => string): void {
    this.add(rule, { observed: 1, broken: holds ? 0 : 1, example: holds ? '' : violation() })
  }

  /** Like `observe()`, for a figure that the report shows in either case. */
  measure(rule: Rule, holds: boolean, example: string): void {
    this.add(rule, { observed: 1, broken: holds ? 0 : 1, example })
  }

  add(rule: Rule, { observed, broken, example }: Count): void {
    const count = this.counts.get(rule) ?? { observed: 0, broken: 0, example: '' }
    if (count.broken === 0 && example !== '')
      count.example = example.slice(0, MAX_EXAMPLE_CHARACTERS).replace(/\p{Cc}/gu, '?')
    count.observed += observed
    count.broken += broken
    this.counts.set(rule, count)
  }
}
