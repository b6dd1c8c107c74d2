/** The last events of a simulation, for the error of a condition that was not met in time. */
import type { Transition } from '../node/application.ts'

/** Entries that are kept. */
const MOST_KEPT = 1_000
/** Virtual milliseconds that the text shows. */
const SHOWN = 60_000
/**
 * With fewer lines than this, older ones are shown too. An old cut can be the reason for
 * a long wait.
 */
const LEAST_LINES = 10
const MOST_LINES = 50
/** Members that see the same within this many milliseconds share a line. */
const TOGETHER = 1_000
const MOST_NAMES = 8

const SEEN: Partial<Record<Transition['kind'], string>> = {
  join: 'join',
  leave: 'leave',
  failed: 'fail',
}

interface Entry {
  readonly at: number
  readonly text: string
  /** The members that saw it. Empty for a change of the simulation itself. */
  readonly observers: string[]
}

export class Timeline {
  #entries: Entry[] = []

  /** Adds a change of the simulation, such as a cut. */
  add(at: number, text: string): void {
    this.#push({ at, text, observers: [] })
  }

  /** Adds a transition that a member saw. */
  seen({ at, observer, kind, name }: Transition): void {
    const verb = SEEN[kind]
    if (verb === undefined || observer === name) return
    const text = `${name} ${verb}`
    const same = this.#entries.findLast((entry) => entry.text === text || at - entry.at > TOGETHER)
    if (same?.text === text && at - same.at <= TOGETHER) same.observers.push(observer)
    else this.#push({ at, text, observers: [observer] })
  }

  /** The last virtual minute, with one line for each event. */
  text(now: number): string {
    const recent = this.#entries.filter(({ at }) => now - at <= SHOWN).length
    const shown = this.#entries.slice(-Math.min(MOST_LINES, Math.max(LEAST_LINES, recent)))
    const lines = shown.map((entry) => `${secondsOf(entry.at)}  ${lineOf(entry)}`)
    return [
      'What happened last, by seconds of virtual time:',
      ...lines,
      `${secondsOf(now)}  the time is up`,
    ].join('\n')
  }

  #push(entry: Entry): void {
    this.#entries.push(entry)
    // Many entries are removed at a time, since removing from the front of an array moves
    // all others.
    if (this.#entries.length > 2 * MOST_KEPT) this.#entries = this.#entries.slice(-MOST_KEPT)
  }
}

function lineOf({ text, observers }: Entry): string {
  if (observers.length === 0) return text
  return `${namesOf(observers)} ${observers.length === 1 ? 'sees' : 'see'} ${text}`
}

/** A list of names that stays short in large clusters. */
export function namesOf(names: readonly string[]): string {
  const more = names.length - MOST_NAMES
  return more > 0 ? `${names.slice(0, MOST_NAMES).join(', ')} and ${more} more` : names.join(', ')
}

function secondsOf(milliseconds: number): string {
  return (milliseconds / 1_000).toFixed(3).padStart(10)
}
