/** Computes the state of the page, and turns its changes into server-sent events. */
import type { Member } from '../mail/member.ts'
import { DRAIN_TAG, STALL_TAG, STARTING_TAG } from '../options/reserved-tags.ts'
import { BoundedSet } from '../util/bounded-map.ts'
import { type ClusterView, memberRecordOf } from './cluster-view.ts'
import type { StreamSource, StreamStep } from './event-streams.ts'
import { LoadWindow } from './load-figures.ts'
import {
  type Condition,
  type Origin,
  type PageMember,
  type PageParts,
  type PageState,
  startOf,
  updateBetween,
} from './page-state.ts'
import {
  type JobRecord,
  type KindRecord,
  type LinkRecord,
  type MessagingRecord,
  OPEN_PATHS,
  type PathRecord,
  type PresenceRecord,
} from './records.ts'
import { Sample } from './sample.ts'

const MAX_EVENTS = 200
/** The least time between two readings. That of a long list grows with each item, which bounds the traffic. */
const INTERVAL_MS = { counts: 1_500, paths: 3_500, perItem: 5 }
/** A topic stays listed between its jobs. Beyond this many topics, the one with the oldest job is dropped. */
const MAX_REMEMBERED_TOPICS = 20
const NONE: readonly never[] = []

/** The present state of the serving process. */
export interface ProcessReader {
  members(): readonly Member[]
  paths(): Promise<readonly PathRecord[]>
  links(): readonly LinkRecord[]
  messaging(): Promise<MessagingRecord>
  jobs(): readonly JobRecord[]
  presences(): readonly PresenceRecord[]
  objectKinds(): readonly KindRecord[]
  /** Whether the storage of a kind that this process holds is unavailable. */
  hasOutage(): boolean
}

type SampledPart = 'paths' | 'links' | 'load' | 'jobs' | 'presences' | 'kinds'
type Samples = { readonly [Name in SampledPart]: Sample<NonNullable<PageParts[Name]>> }

export class PageSource implements StreamSource<PageState> {
  /** While this is false, readers get nothing, since the samples may be old. */
  isReady = false
  readonly #origin: Origin
  readonly #view: ClusterView
  readonly #reader: ProcessReader
  readonly #samples: Samples
  readonly #topics = new BoundedSet<string>(MAX_REMEMBERED_TOPICS)
  readonly #rows = new WeakMap<Member, PageMember>()
  /** Undefined after a change, until a reader needs it. */
  #state: PageState | undefined

  constructor(origin: Origin, view: ClusterView, reader: ProcessReader) {
    this.#origin = origin
    this.#view = view
    this.#reader = reader
    const load = new LoadWindow()
    const { counts, paths, perItem } = INTERVAL_MS
    const often = <Item>(read: () => readonly Item[] | Promise<readonly Item[]>) =>
      new Sample(read, () => counts)
    const list = <Item>(baseMs: number, read: () => readonly Item[] | Promise<readonly Item[]>) =>
      new Sample(read, ({ length }) => baseMs + perItem * length)
    this.#samples = {
      paths: list(paths, () => reader.paths()),
      links: list(counts, () => reader.links()),
      load: often(async () => load.add(await reader.messaging(), this.#hasLinks, reader.hasOutage())),
      jobs: often(() => this.#jobs()),
      presences: often(() => reader.presences()),
      kinds: often(() => reader.objectKinds()),
    }
  }

  /** Each promise resolves when a sample is current. */
  refresh(): Promise<void>[] {
    return Object.values(this.#samples).map((sample) => sample.refresh(performance.now()))
  }

  onChanged(): void {
    this.#state = undefined
  }

  after(position: PageState | undefined): StreamStep<PageState> | undefined {
    if (!this.isReady) return undefined
    this.#state ??= this.#compute()
    const [state, now] = [this.#state, Date.now()]
    const update = position === undefined ? startOf(state, now) : updateBetween(position, state, now)
    return update && { position: state, chunks: [Buffer.from(`data: ${JSON.stringify(update)}\n\n`)] }
  }

  release(): void {
    this.isReady = false
    this.#state = undefined
  }

  get #hasLinks(): boolean {
    return (this.#samples.links.value?.length ?? 0) > 0
  }

  #compute(): PageState {
    const view = this.#view
    const { paths, links, load, jobs, presences, kinds } = this.#samples
    const isClosedInPart = ({ path }: PathRecord) => !OPEN_PATHS.includes(path)
    const halfOpen = new Set(paths.value?.filter(isClosedInPart).map(({ name }) => name))
    const rows = this.#reader.members().map((member) => this.#rowOf(member, halfOpen.has(member.name)))
    const events = view.log.numbered(MAX_EVENTS)
    return {
      members: new Map(rows.map((row) => [row.name, row])),
      events,
      parts: {
        origin: this.#origin,
        removed: view.removed,
        hasOlderEvents: view.log.total > events.length,
        history: view.history,
        paths: paths.value ?? null,
        links: links.value ?? NONE,
        load: load.value ?? NONE,
        jobs: jobs.value ?? NONE,
        presences: presences.value ?? NONE,
        kinds: kinds.value ?? NONE,
      },
    }
  }

  #rowOf(member: Member, isHalfOpen: boolean): PageMember {
    const condition = conditionOf(member, this.#view.isSuspect(member.name), isHalfOpen)
    const { changedAt = null, isFirstSighting = false } = this.#view.member(member.name) ?? {}
    const known = this.#rows.get(member)
    if (
      known?.condition === condition &&
      known.changedAt === changedAt &&
      known.isFirstSighting === isFirstSighting
    )
      return known
    const row = { ...memberRecordOf(member, changedAt, isFirstSighting), condition }
    this.#rows.set(member, row)
    return row
  }

  /** The topics with findings come first. */
  #jobs(): JobRecord[] {
    const active = this.#reader.jobs()
    const names = new Set(active.map(({ topic }) => topic))
    const idle = [...this.#topics]
      .filter((topic) => !names.has(topic))
      .map((topic) => ({ topic, queue: null, places: null, findings: [] }))
    for (const topic of names) this.#topics.add(topic)
    const quiet = [...active.filter(({ findings }) => findings.length === 0), ...idle]
    return [
      ...active.filter(({ findings }) => findings.length > 0),
      ...quiet.sort((a, b) => (a.topic < b.topic ? -1 : 1)),
    ]
  }
}

function conditionOf({ status, tags }: Member, isSuspect: boolean, isHalfOpen: boolean): Condition {
  if (status !== 'alive') return status
  if (isSuspect) return 'suspect'
  if (isHalfOpen) return 'half-open'
  if (tags[STALL_TAG] === 'true') return 'stalled'
  if (tags[DRAIN_TAG] === 'true') return 'draining'
  return tags[STARTING_TAG] === 'true' ? 'starting' : 'alive'
}
