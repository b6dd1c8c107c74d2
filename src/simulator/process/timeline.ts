/** The last events of a simulation, for the error of a condition that was not met in time. */
import type { Transition } from '../node/application.ts'

const MAX_ENTRIES = 1_000
/** Virtual milliseconds that the text shows. */
const SHOWN_WINDOW_MS = 60_000
/**
 * With fewer lines than this, older ones are shown too. An old cut can be the reason for
 * a long wait.
 */
const MIN_LINES = 10
const MAX_LINES = 50
/** Members that see the same within this many milliseconds share a line. */
const GROUP_WINDOW_MS = 1_000
const MAX_NAMES = 8

const EVENT_VERBS: Partial<Record<Transition['kind'], string>> = {
  join: 'join',
  leave: 'leave',
  failed: 'fail',
}

interface TimelineEntry {
  readonly at: number
  readonly text: string
  /** The members that saw it. Empty for a change of the simulation itself. */
  readonly observers: string[]
}

export class Timeline {
  #entries: TimelineEntry[] = []

  /** Adds a change of the simulation, such as a cut. */
  add(at: number, text: string): void {
    this.#push({ at, text, observers: [] })
  }

  /** Adds a transition that a member saw. */
  addTransition({ at, observer, kind, name }: Transition): void {
    const verb = EVENT_VERBS[kind]
    if (verb === undefined || observer === name) return
    const text = `${name} ${verb}`
    const same = this.#entries.findLast((entry) => entry.text === text || at - entry.at > GROUP_WINDOW_MS)
    if (same?.text === text && at - same.at <= GROUP_WINDOW_MS) same.observers.push(observer)
    else this.#push({ at, text, observers: [observer] })
  }

  /** The last virtual minute, with one line for each event. */
  text(now: number): string {
    const recent = this.#entries.filter(({ at }) => now - at <= SHOWN_WINDOW_MS).length
    const shown = this.#entries.slice(-Math.min(MAX_LINES, Math.max(MIN_LINES, recent)))
    const lines = shown.map((entry) => `${secondsOf(entry.at)}  ${lineOf(entry)}`)
    return [
      'What happened last, by seconds of virtual time:',
      ...lines,
      `${secondsOf(now)}  the time is up`,
    ].join('\n')
  }

  #push(entry: TimelineEntry): void {
    this.#entries.push(entry)
    // Many entries are removed at a time, since removing from the front of an array moves
    // all others.
    if (this.#entries.length > 2 * MAX_ENTRIES) this.#entries = this.#entries.slice(-MAX_ENTRIES)
  }
}

function lineOf({ text, observers }: TimelineEntry): string {
  if (observers.length === 0) return text
  return `${namesOf(observers)} ${observers.length === 1 ? 'sees' : 'see'} ${text}`
}

/** A list of names that stays short in large clusters. */
export function namesOf(names: readonly string[]): string {
  const more = names.length - MAX_NAMES
  return more > 0 ? `${names.slice(0, MAX_NAMES).join(', ')} and ${more} more` : names.join(', ')
}

function secondsOf(milliseconds: number): string {
  return (milliseconds / 1_000).toFixed(3).padStart(10)
}
