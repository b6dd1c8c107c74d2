/**
 * Shortens the names of members so that they can still be told apart. The names of pods differ at
 * the end, and those of cloud hosts often in the middle, so no fixed part can be left out.
 */
import { printable } from '../../util/printable.ts'

/** The characters of a word that are preferred on each side of a difference. */
const MAX_CONTEXT_CHARS = 5
const SEPARATORS = '-_.:/ '

export class ShortNames {
  /** The prefixes after which two names continue differently. */
  readonly #forks = new Set<string>()

  constructor(names: Iterable<string>) {
    const sorted = Array.from(names, (name) => printable(name)).sort()
    for (let i = 1; i < sorted.length; i++) this.#forks.add(commonPrefix(sorted[i - 1], sorted[i]))
  }

  /** As much of the printable name as fits, with an ellipsis for each part that is left out. */
  shorten(name: string, fits: (text: string) => boolean): string {
    const whole = printable(name)
    if (fits(whole)) return whole
    const characters = [...whole]
    const positions = this.#positionsByImportance(characters)
    const textWith = (count: number) => abbreviate(characters, new Set(positions.slice(0, count)))
    let [fitting, tooMany] = [1, positions.length]
    while (tooMany - fitting > 1) {
      const count = Math.floor((fitting + tooMany) / 2)
      if (fits(textWith(count))) fitting = count
      else tooMany = count
    }
    return textWith(fitting)
  }

  #positionsByImportance(characters: readonly string[]): number[] {
    // The last difference comes first, because it separates the most similar names.
    const differences: number[] = []
    let prefix = ''
    for (const [position, character] of characters.entries()) {
      if (this.#forks.has(prefix)) differences.unshift(position)
      prefix += character
    }
    if (this.#forks.has(prefix)) differences.unshift(characters.length - 1)
    // The last word of a host name identifies an instance, even if it has no similar member yet.
    const hostEnd = characters.includes('.') ? characters.indexOf('.') : characters.length
    const [last = 0, ...earlier] = differences
    const words = [hostEnd - 1, last, 0, ...earlier].flatMap((position) => wordAround(characters, position))
    return [...new Set([...differences, ...words, ...characters.keys()])]
  }
}

function commonPrefix(one: string, other: string): string {
  let length = 0
  for (const character of one) {
    if (!other.startsWith(character, length)) break
    length += character.length
  }
  return one.slice(0, length)
}

/** The positions of the nearby characters that belong to the same word. */
function wordAround(characters: readonly string[], position: number): number[] {
  const isInWord = (at: number) =>
    at in characters && Math.abs(at - position) <= MAX_CONTEXT_CHARS && !SEPARATORS.includes(characters[at])
  const positions: number[] = []
  for (let at = position; isInWord(at); at++) positions.push(at)
  for (let at = position - 1; isInWord(at); at--) positions.push(at)
  return positions
}

function abbreviate(characters: readonly string[], kept: ReadonlySet<number>): string {
  const isOmitted = (at: number) => at in characters && !kept.has(at)
  let text = ''
  for (const [at, character] of characters.entries()) {
    if (!isOmitted(at)) text += character
    // An ellipsis in place of a single character would save nothing.
    else if (!isOmitted(at - 1)) text += isOmitted(at + 1) ? '…' : character
  }
  return text
}
