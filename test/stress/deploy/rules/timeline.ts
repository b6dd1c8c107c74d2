/** A history, indexed for the rules: the life of each process, its disturbances, and the time in which it could run. */
import type { Entry, EntryOf, History, PauseKind, StopKind } from '../history.ts'

export const NEVER = Number.POSITIVE_INFINITY
/** To other members, a process that gets no CPU time for this long is as good as frozen. */
const FREEZING_STALL_MS = 1_000

export interface Span {
  from: number
  until: number
}

/** A start lasts until `create()` has resolved, and a stop until that of the successor has. */
export interface Disturbance extends Span {
  kind: 'start' | StopKind | PauseKind
  life: Life
}

/** One process. The instants are `NEVER` for what has not happened. */
export class Life {
  readonly label: string
  readonly member: string
  readonly isShared: boolean
  readonly startedAt: number
  readonly #entries = new Map<Entry['type'], Entry[]>()
  /** The time of its last entry, other than those about its kill. */
  lastSignAt: number

  constructor({ process, member, isShared, at }: EntryOf<'start'>) {
    this.label = process
    this.member = member
    this.isShared = isShared
    this.startedAt = this.lastSignAt = at
  }

  get createdAt(): number {
    return this.all('created').at(0)?.at ?? NEVER
  }

  get readyAt(): number {
    return this.all('ready').at(0)?.at ?? NEVER
  }

  /** When it began to stop. */
  get stoppedAt(): number {
    return this.all('stop').at(0)?.at ?? NEVER
  }

  /** When its drain returned `done`. */
  get doneAt(): number {
    return this.all('drained').find(({ how }) => how === 'done')?.at ?? NEVER
  }

  add(entry: Entry): void {
    const entries = this.#entries.get(entry.type) ?? []
    this.#entries.set(entry.type, entries)
    entries.push(entry)
    if (entry.type !== 'stop') this.lastSignAt = entry.at
  }

  all<Type extends Entry['type']>(type: Type): readonly EntryOf<Type>[]
  all(type: Entry['type']): readonly Entry[] {
    return this.#entries.get(type) ?? []
  }

  listsAlive(member: string, at: number): boolean {
    return (
      this.all('view')
        .findLast((view) => view.at <= at)
        ?.alive.includes(member) ?? false
    )
  }
}

export class Timeline {
  readonly lives: readonly Life[]
  readonly endsAt: number
  readonly #disturbances: readonly Disturbance[]
  readonly #clocks = new Map<string, RunningClock>()

  constructor(history: History) {
    const lives = new Map<string, Life>()
    for (const entry of history) {
      if (entry.type === 'start') lives.set(entry.process, new Life(entry))
      else lives.get(entry.process)?.add(entry)
    }
    this.lives = [...lives.values()]
    this.endsAt = history.at(-1)?.at ?? 0
    this.#disturbances = this.lives.flatMap((life) => this.#disturbancesOf(life))
  }

  /** Those of all processes of these members. */
  disturbances(...members: string[]): Disturbance[] {
    return this.#disturbances.filter(({ life }) => members.includes(life.member))
  }

  /** A clock that stands still while a process of these members is paused, or gets no CPU time. */
  clock(...members: string[]): RunningClock {
    const key = members.join()
    const stalls = () => this.lives.filter(({ member }) => members.includes(member)).flatMap(stallsOf)
    const clock = this.#clocks.get(key) ?? new RunningClock(stalls())
    this.#clocks.set(key, clock)
    return clock
  }

  #disturbancesOf(life: Life): Disturbance[] {
    const successorAfter = (at: number) =>
      this.lives.find(({ member, startedAt }) => member === life.member && startedAt > at)
    const found: Omit<Disturbance, 'life'>[] = [
      { kind: 'start', from: life.startedAt, until: life.createdAt },
      ...life
        .all('stop')
        .map(({ how, at }) => ({ kind: how, from: at, until: successorAfter(at)?.createdAt ?? NEVER })),
      ...pausesOf(life),
    ]
    for (const { at, ms } of life.all('stall'))
      if (ms >= FREEZING_STALL_MS) found.push({ kind: 'freeze', from: at - ms, until: at })
    return found.map((one) => ({ ...one, life }))
  }
}

function pausesOf(life: Life): (Span & { kind: PauseKind })[] {
  const resumes = life.all('resume')
  return life
    .all('pause')
    .map(({ how, at }, i) => ({ kind: how, from: at, until: resumes.at(i)?.at ?? NEVER }))
}

function stallsOf(life: Life): Span[] {
  // A process cannot record the stall in which it is killed.
  const last = life.all('stop').map(({ at }) => ({ from: life.lastSignAt, until: at }))
  const stalls = life.all('stall').map(({ at, ms }) => ({ from: at - ms, until: at }))
  return [...pausesOf(life), ...stalls, ...last.filter(({ from, until }) => from < until)]
}

export class RunningClock {
  readonly #stalls: readonly Span[]

  constructor(stalls: readonly Span[]) {
    this.#stalls = stalls.toSorted((a, b) => a.from - b.from)
  }

  /** The instant at which this clock has advanced by `ms` since `from`. */
  after(from: number, ms: number): number {
    let at = from
    let left = ms
    for (const stall of this.#stalls) {
      if (stall.from >= at + left) break
      if (stall.until <= at) continue
      left -= Math.max(0, stall.from - at)
      at = stall.until
    }
    return at + left
  }

  /** Whether it advances by more than `ms` between these instants. */
  exceeds(from: number, until: number, ms: number): boolean {
    return until - from > ms && this.after(from, ms) < until
  }
}
