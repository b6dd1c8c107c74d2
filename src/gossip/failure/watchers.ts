/**
 * Chooses the watchers of this member. The main thread dials them and holds the connections, so that
 * they close with the process and not with a crash of gossip: see `watch-connections.ts`.
 *
 * It also tracks the members that this one watches. When its predecessors on the ring are suspected
 * or dead, it takes over the members that they watched.
 */
import type { TimedComponent } from '../../mail/actor.ts'
import type { Watcher } from '../../mail/mail.ts'
import { fromLatin, textOf } from '../../util/bytes.ts'
import { formatIp } from '../../wire/address.ts'
import { writeStream } from '../../wire/framing/stream-writer.ts'
import { writePing } from '../../wire/messages/pings.ts'
import type { GossipContext } from '../context.ts'
import type { GossipEnvironment } from '../environment.ts'
import type { WatchedStreams } from '../streams/watched-streams.ts'
import { NODE_STATE } from '../table/protocol-rules.ts'
import { RingNeighbors, WATCHERS_PER_MEMBER } from './watch-ring.ts'

/** Spare candidates, which replace watchers that cannot be reached or do not keep the connection open. */
const SPARE_MEMBERS = 9
/**
 * The delay before watchers are chosen again, which batches the changes of a forming cluster.
 * Meanwhile the main thread uses the spare candidates.
 */
const UPDATE_DELAY_MS = 1_000
/** The delay while members are suspected. */
const URGENT_UPDATE_DELAY_MS = 50
/** The value of `#sentList` once this member is leaving and has released its watchers. */
const LEAVING = 'leaving'

type Environment = Pick<GossipEnvironment, 'watchers'>

export class Watchers implements TimedComponent {
  readonly #context: GossipContext
  readonly #environment: Environment
  readonly #streams: WatchedStreams
  readonly #neighbors: RingNeighbors
  /** The members that this one watches, by row, and since when. */
  readonly watched = new Map<number, { readonly instance: number; readonly since: number }>()
  /** Called for each member that this node starts to watch, or that has just connected to it. */
  readonly #onNewWatched: (row: number) => void
  /** The value of `members.changes` when the watchers were last chosen. */
  #seenChanges = -1
  /** The last list for the main thread, as a string for comparison. */
  #sentList = ''
  #hasWarned = false
  wakeAt = Number.POSITIVE_INFINITY

  constructor(
    context: GossipContext,
    environment: Environment,
    streams: WatchedStreams,
    onNewWatched: (row: number) => void,
  ) {
    this.#context = context
    this.#environment = environment
    this.#streams = streams
    this.#neighbors = new RingNeighbors(context.members, WATCHERS_PER_MEMBER + SPARE_MEMBERS)
    this.#onNewWatched = onNewWatched
  }

  /** Schedules a new choice if members have changed. Call this at the end of every turn. */
  update(): void {
    const { members, self, clock } = this.#context
    if (self.row < 0) return
    // A leaving member releases its watchers at once, so that they do not mistake its exit for a failure.
    if (self.phase !== 'alive' && this.#sentList !== LEAVING) this.wakeAt = clock.now
    this.#reportConnected()
    if (members.changes === this.#seenChanges) return
    this.wakeAt = Math.min(this.wakeAt, clock.now + this.#delayMs)
  }

  get #delayMs(): number {
    const { members } = this.#context
    // The delay grows with the cluster: with ten thousand members, choosing watchers takes milliseconds.
    const forSize = Math.min(UPDATE_DELAY_MS, Math.floor(members.nodeCount / 10))
    // Choose the first watchers quickly, since a process can crash right after its join, as in a crash loop.
    if (this.#neighbors.watchers.length === 0) return forSize
    return members.countOf(NODE_STATE.suspect) > 0
      ? Math.max(URGENT_UPDATE_DELAY_MS, forSize)
      : UPDATE_DELAY_MS
  }

  /**
   * A refused connection is evidence of an exit only if the port has accepted one before. So a
   * member that has opened a watch connection is checked as soon as it is in the member table,
   * without waiting until watchers are chosen again. `Suspects.onNewWatched` has the exceptions.
   */
  #reportConnected(): void {
    const { members, self } = this.#context
    const { unchecked } = this.#streams
    for (const member of unchecked) {
      const name = fromLatin(member.name)
      const row = members.find(name, 0, name.length)
      if (members.state[row] !== NODE_STATE.alive || row === self.row) continue
      unchecked.delete(member)
      this.#onNewWatched(row)
    }
  }

  /** New connections need a ping with the new keys. */
  onKeysChanged(): void {
    this.#sentList = ''
    this.#seenChanges = -1
  }

  /** Warns once of a member whose watch connection is not evidence, since it comes from another address. */
  warnOfRewrittenSource(): void {
    const { members, log } = this.#context
    for (const { name, ip } of this.#streams.members) {
      const bytes = fromLatin(name)
      const row = members.find(bytes, 0, bytes.length)
      if (this.#hasWarned || members.state[row] !== NODE_STATE.alive) continue
      const advertised = formatIp(members.address(row))
      if (this.#streams.find(name, advertised) !== undefined) continue
      this.#hasWarned = true
      const seen = `${textOf(bytes)} advertises ${advertised} but connects from ${ip}`
      const hint =
        advertised.includes(':') === ip.includes(':')
          ? 'Does a NAT or proxy rewrite source addresses?'
          : 'Set advertise so that all members use one IP family.'
      log('warn', `${seen}, so a crash takes about 5 s to detect. ${hint}`)
    }
  }

  wake(): void {
    const { clock, members, self } = this.#context
    if (clock.now < this.wakeAt) return
    this.wakeAt = Number.POSITIVE_INFINITY
    this.#seenChanges = members.changes
    this.#neighbors.update(self.row)
    this.#chooseWatched()
    if (self.phase !== 'alive') {
      if (this.#sentList !== LEAVING) this.#environment.watchers?.(self.ip, [])
      this.#sentList = LEAVING
      return
    }
    const rows = this.#neighbors.watchers
    const wanted = rows.map((row) => ({ row, ip: formatIp(members.address(row)), port: members.port[row] }))
    const list = [
      self.ip,
      ...wanted.map(({ row, ip, port }) => `${row} ${members.instance.get(row)} ${ip} ${port}`),
    ]
    if (list.join() === this.#sentList) return
    this.#sentList = list.join()
    this.#environment.watchers?.(
      self.ip,
      wanted.map(({ row, ip, port }) => this.#watcher(members.name(row).slice(), ip, port)),
    )
  }

  #chooseWatched(): void {
    const { members, self, clock } = this.#context
    const rows = self.phase === 'left' ? [] : this.#neighbors.watched
    for (const row of this.watched.keys()) if (!rows.includes(row)) this.watched.delete(row)
    for (const row of rows) {
      const instance = members.instance.get(row)
      if (this.watched.get(row)?.instance === instance) continue
      this.watched.set(row, { instance, since: clock.now })
      this.#onNewWatched(row)
    }
  }

  #watcher(node: Uint8Array, ip: string, port: number): Watcher {
    const { self, framing } = this.#context
    const ping = { seqNo: 1, node, sourceAddress: null, sourcePort: 0, sourceNode: self.name, watch: true }
    const opener = writeStream(writePing(ping), framing, 'opener').slice()
    return { name: textOf(node), ip, port, opener }
  }
}
