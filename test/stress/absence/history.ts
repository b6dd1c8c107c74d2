/** What the processes of one run have recorded, on a clock that they share. */

/** A restarted member is another `process`. `at` is in milliseconds. */
export type Entry<Fact> = Fact & { process: string; at: number }

/** The facts that the service and the script record for all features. */
export type CommonFact =
  | { type: 'start'; member: string }
  | { type: 'end'; how: 'crash' | 'deploy' }
  | { type: 'call'; feature: string; id: number }
  | { type: 'settled'; id: number; error?: string; mayHaveRun?: boolean; isStale?: boolean }
  /** From now on, no call may fail. */
  | { type: 'recovered' }
  /** From now on, only the outcomes of calls count. */
  | { type: 'audited' }

/** One line of a journal. Without `feature`, the fact is a common one. */
export type Line = Entry<{ feature: string; fact: object } | { feature?: undefined; fact: CommonFact }>

export interface Life {
  readonly process: string
  readonly member: string
  readonly startedAt: number
  end?: { at: number; how: 'crash' | 'deploy' }
}

export interface Call {
  readonly id: number
  readonly feature: string
  readonly process: string
  readonly at: number
  settled?: Entry<Extract<CommonFact, { type: 'settled' }>>
}

export class Run {
  /** The length of the absence. */
  readonly seconds: number
  readonly lives = new Map<string, Life>()
  readonly calls = new Map<number, Call>()
  recoveredAt = Number.POSITIVE_INFINITY
  #auditedAt = Number.POSITIVE_INFINITY
  readonly #lines: readonly Line[]

  constructor(lines: readonly Line[], seconds: number) {
    this.seconds = seconds
    this.#lines = lines
    for (const line of lines) if (line.feature === undefined) this.#add({ ...line, ...line.fact })
  }

  get running(): Life[] {
    return [...this.lives.values()].filter(({ end }) => end === undefined)
  }

  lifeOf(process: string): Life {
    const life = this.lives.get(process)
    if (life === undefined) throw new Error(`${process} has not started`)
    return life
  }

  isRunning(process: string): boolean {
    return this.lifeOf(process).end === undefined
  }

  entriesOf(feature: string): Entry<object>[] {
    return this.#lines.flatMap(({ process, at, ...line }) =>
      line.feature === feature && at < this.#auditedAt ? [{ ...line.fact, process, at }] : [],
    )
  }

  #add(entry: Entry<CommonFact>): void {
    const { process, at } = entry
    if (entry.type === 'start') this.lives.set(process, { process, member: entry.member, startedAt: at })
    if (entry.type === 'end') this.lifeOf(process).end = { at, how: entry.how }
    if (entry.type === 'recovered') this.recoveredAt = at
    if (entry.type === 'audited') this.#auditedAt = at
    if (entry.type === 'call') this.calls.set(entry.id, { id: entry.id, feature: entry.feature, process, at })
    if (entry.type !== 'settled') return
    const call = this.calls.get(entry.id)
    if (call !== undefined) call.settled = entry
  }
}

export function ofType<Fact extends { type: string }, Type extends Fact['type']>(
  entries: readonly Fact[],
  type: Type,
): (Fact & { type: Type })[] {
  return entries.filter((entry): entry is Fact & { type: Type } => entry.type === type)
}
