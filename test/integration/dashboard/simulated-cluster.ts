/**
 * A cluster without sockets, for the dashboard alone: a test says which members there are, and
 * what happens to them.
 */

import type { Cluster } from '../../../src/cluster/cluster.ts'
import type { ClusterEvent, MemberEvent } from '../../../src/cluster/event-types.ts'
import { INTERNALS } from '../../../src/cluster/internals.ts'
import type { KindSummary } from '../../../src/cluster/messaging/object-kinds.ts'
import type { JobSummary } from '../../../src/links/monitoring/job-monitor.ts'
import type { LinkInfo } from '../../../src/links/types.ts'
import type { Change, HistoryEntry } from '../../../src/mail/history-entry.ts'
import type { Member, MemberStatus } from '../../../src/mail/member.ts'
import type { MemberPath, NetworkCoordinate } from '../../../src/mail/network-types.ts'

const PROTOCOL = { min: 1, max: 5, current: 2 }
const DELEGATE = { min: 2, max: 5, current: 5 }

/** A member remembers this many changes of others. */
const MAX_ENTRIES = 256
const JOIN_EVERY = 7 * 60_000

interface Position {
  /** Round trip in milliseconds; undefined for a member without a coordinate. */
  readonly rtt?: number
  /** Its direction from the serving member, in degrees. */
  readonly direction?: number
  readonly tags?: Readonly<Record<string, string>>
  readonly path?: MemberPath['status']
}

export class SimulatedCluster {
  readonly state = 'alive'
  /** What `links()` returns. */
  linked: LinkInfo[] = []
  jobs: JobSummary[] = []
  /** The accepted requests in its metrics. */
  requests = 0
  /** How late the reply to `history()` is, as on a busy main thread. */
  replyDelayMs = (): number => 0
  readonly kinds = new Map<string, { summary(): KindSummary }>()
  readonly presences = new Map<string, { size: number; unreachable: string[] }>()
  readonly [INTERNALS] = {
    missingSeeds: async () => [],
    jobSummaries: () => this.jobs,
    presences: this.presences,
    objectHooks: { kinds: this.kinds },
  }
  readonly #self: string
  readonly #members = new Map<string, Member>()
  readonly #positions = new Map<string, Position>()
  #history: (Omit<HistoryEntry, 'ago'> & { at: number })[] = []
  #lastReply: Promise<unknown> = Promise.resolve()
  readonly #readers = new Set<(event: ClusterEvent) => void>()

  constructor(self: string, members: Readonly<Record<string, Position>>) {
    this.#self = self
    const entries = Object.entries(members)
    for (const [name, position] of entries) this.#put(name, 'alive', position)
    // As if they had joined one after another.
    const joined = entries.slice(0, MAX_ENTRIES).map(([name], i) => {
      return { ...alive(name), at: Date.now() - (entries.length - i) * JOIN_EVERY }
    })
    this.#history = joined
  }

  /** As what `dashboard()` takes. */
  get cluster(): Cluster {
    return this as unknown as Cluster
  }

  join(name: string, position: Position = {}): void {
    this.#put(name, 'alive', position)
    this.#tell('member-join', 'alive', name)
  }

  setTags(name: string, tags: Readonly<Record<string, string>>): void {
    this.#put(name, 'alive', { ...this.#positions.get(name), tags })
    this.emit({ type: 'member-update', members: [this.#member(name)] })
  }

  /** This status has no event. */
  beginToLeave(name: string): void {
    this.#put(name, 'leaving')
  }

  reap(name: string): void {
    const members = [this.#member(name)]
    this.#members.delete(name)
    this.#positions.delete(name)
    this.emit({ type: 'member-reap', members })
  }

  leave(name: string): void {
    this.#put(name, 'left')
    this.#tell('member-leave', 'left', name)
  }

  suspect(name: string, accuser: string): void {
    this.#note(name, 'suspect', accuser)
  }

  refute(name: string): void {
    this.#note(name, 'alive', '')
  }

  fail(name: string, accuser: string): void {
    this.suspect(name, accuser)
    this.declareFailed(name, accuser)
  }

  declareFailed(name: string, accuser: string): void {
    this.#put(name, 'failed')
    this.#tell('member-failed', 'dead', name, accuser)
  }

  emit(event: ClusterEvent): void {
    for (const take of this.#readers) take(event)
  }

  // The calls of the dashboard

  localMember(): Member {
    return this.#member(this.#self)
  }

  members(): Member[] {
    return [...this.#members.values()]
  }

  on(): this {
    return this
  }

  async *events(): AsyncGenerator<ClusterEvent> {
    const waiting: ClusterEvent[] = [{ type: 'members', members: this.members() }]
    let wake = () => {}
    this.#readers.add((event) => {
      waiting.push(event)
      wake()
    })
    for (;;) {
      for (let event = waiting.shift(); event !== undefined; event = waiting.shift()) yield event
      await new Promise<void>((resolve) => {
        wake = resolve
      })
    }
  }

  async metrics(): Promise<unknown[]> {
    return [
      {
        name: 'folkmoot.links.requests.received',
        type: 'counter',
        values: [{ labels: {}, value: this.requests }],
      },
    ]
  }

  links(): LinkInfo[] {
    return this.linked
  }

  async history(name = ''): Promise<HistoryEntry[]> {
    const now = Date.now()
    const entries = this.#history
      .filter((entry) => name === '' || entry.name === name)
      .map(({ at, ...entry }) => ({ ...entry, ago: now - at }))
    const delayMs = this.replyDelayMs()
    // Replies keep their order.
    if (delayMs > 0)
      this.#lastReply = this.#lastReply.then(() => new Promise((resolve) => setTimeout(resolve, delayMs)))
    await this.#lastReply
    return entries
  }

  async coordinates(): Promise<ReadonlyMap<string, NetworkCoordinate>> {
    const entries = [...this.#positions].flatMap(
      ([name, { rtt, direction = 0 }]): [string, NetworkCoordinate][] => {
        if (rtt === undefined && name !== this.#self) return []
        const angle = (direction / 180) * Math.PI
        const distance = (rtt ?? 0) / 1_000
        const vector = [Math.cos(angle) * distance, Math.sin(angle) * distance, 0, 0, 0, 0, 0, 0]
        return [[name, { vector, error: 0.1, adjustment: 0, height: 0 }]]
      },
    )
    return new Map(entries)
  }

  async paths(): Promise<MemberPath[]> {
    return [...this.#positions].map(([name, { path = 'UDP works' }]) => {
      return { name, direct: 1, indirect: 0, tcp: 0, none: 0, status: path }
    })
  }

  #member(name: string): Member {
    const member = this.#members.get(name)
    if (member === undefined) throw new Error(`no member ${name}`)
    return member
  }

  #put(name: string, status: MemberStatus, position = this.#positions.get(name) ?? {}): void {
    const number = this.#members.size
    const address = this.#members.get(name)?.address ?? `10.0.${number >> 8}.${number & 255}`
    this.#positions.set(name, position)
    this.#members.set(name, {
      name,
      address,
      port: 7946,
      status,
      tags: position.tags ?? {},
      incarnation: 1,
      statusTime: 1,
      protocol: PROTOCOL,
      delegate: DELEGATE,
    })
  }

  #tell(type: MemberEvent['type'], change: Change, name: string, accuser = ''): void {
    this.#note(name, change, accuser)
    this.emit({ type, members: [this.#member(name)] })
  }

  #note(name: string, change: Change, accuser: string): void {
    this.#history.push({ ...alive(name), change, accuser, at: Date.now() })
    this.#history = this.#history.slice(-MAX_ENTRIES)
  }
}

function alive(name: string): Omit<HistoryEntry, 'ago'> {
  return { name, change: 'alive', accuser: '', incarnation: 1, confirmations: 0 }
}
