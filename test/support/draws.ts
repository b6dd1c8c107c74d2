import { createHash } from 'node:crypto'
import { SeededRandom } from '../../src/util/random.ts'

export type Range = readonly [min: number, max: number]

/** The random choices of a history. Equal keys give equal choices, so all builds get the same work. */
export class Draws extends SeededRandom {
  constructor(...key: readonly (string | number)[]) {
    super(createHash('sha256').update(key.join()).digest().readUInt32BE())
  }

  between([min, max]: Range): number {
    return min + this.next() * (max - min)
  }

  /** An integer for which each order of magnitude is equally likely. */
  magnitude([min, max]: Range): number {
    return Math.round(min * (max / min) ** this.next())
  }

  pick<Choice>(...choices: readonly Choice[]): Choice {
    return choices[this.below(choices.length)]
  }
}
