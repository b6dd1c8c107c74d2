/**
 * Gets events again that gossip has not brought. Their sender is asked first, then other members
 * too, which keep the last events of all. One question names many events, and nobody answers more
 * than a budget allows, so that a flood does not get worse.
 *
 * The last event of a series leaves no gap behind it. So pings say for a while which numbers are
 * the newest.
 */
import type { TimedPart } from '../../actors/actor.ts'
import { toLatin } from '../../util/bytes.ts'
import { BoundedMap, TokenBucket } from '../../util/rate-limits.ts'
import { MESSAGE, SERF } from '../../wire/message-types.ts'
import {
  ANSWER_FRAME,
  type EventAnswer,
  type EventQuestion,
  type NewestEvent,
  type NewestEvents,
  readEventAnswer,
  readEventQuestion,
  readNewestEvents,
  writeEventAnswer,
  writeEventQuestion,
  writeNewest,
} from '../../wire/messages/event-series.ts'
import { writeRelay } from '../../wire/messages/queries.ts'
import { Writer } from '../../wire/msgpack/writer.ts'
import type { GossipContext } from '../context.ts'
import { chooseRows } from '../membership/node-list.ts'
import { isActive } from '../membership/protocol-rules.ts'
import type { EventOrder } from './event-order.ts'
import type { EventSeries, NumberedEvent } from './event-series.ts'

/** Events that this member sends again: at once, and in a second. More are asked for again. */
const MOST_ANSWERED = { burst: 2_500, perSecond: 10_000 }
/** Most events in the answers to one question. */
const MOST_IN_ANSWER = 1_024
/**
 * Questions about the same until other members are asked too, and until they also go by way of
 * another member.
 */
const OTHERS_AFTER = 1
const RELAYED_AFTER = 3
/** Bytes that a relay adds to a message, beside a name. */
const RELAY_FRAME = 64
/**
 * Milliseconds between two looks at the newest numbers, and for which pings carry them after the
 * last event.
 */
const NEWEST_EVERY = 1_000
const NEWEST_FOR = 10_000
/** The same in probe intervals, where these are long. */
const NEWEST_FOR_PROBES = 10
/** Milliseconds from an event to the next look. */
const NEWEST_AFTER = 250
/** Bytes of a sender beside its name. */
const NEWEST_BYTES = 14
/** Bytes of a ping that they may take. */
const MOST_NEWEST_BYTES = 256
/**
 * Members that are known to speak of numbers. Beyond it the one that was heard first is forgotten.
 */
const MOST_SPEAKERS = 1_024
const NOTHING = new Uint8Array(0)
const NO_EVENTS: ReadonlyMap<number, NumberedEvent> = new Map()

export class EventRepair implements TimedPart {
  readonly #context: GossipContext
  readonly #order: EventOrder
  /** Takes an event that was asked for. */
  readonly #take: (message: Uint8Array) => void
  /** The Lamport time from which on events of an unknown sender count. */
  readonly #recent: () => number
  readonly #budget = new TokenBucket(MOST_ANSWERED.burst, MOST_ANSWERED.perSecond)
  /** Names of members that speak of numbers, with one character for each byte. */
  readonly #speakers = new BoundedMap<string, Uint8Array>(MOST_SPEAKERS)
  #newestAt = Number.POSITIVE_INFINITY

  constructor(
    context: GossipContext,
    order: EventOrder,
    take: (message: Uint8Array) => void,
    recent: () => number,
  ) {
    this.#context = context
    this.#order = order
    this.#take = take
    this.#recent = recent
  }

  get wakeAt(): number {
    let first = this.#newestAt
    for (const series of this.#order.gaps) first = Math.min(first, series.wakeAt)
    return first
  }

  wake(): void {
    const { now } = this.#context.clock
    for (const series of [...this.#order.gaps]) {
      if (series.wakeAt > now) continue
      this.#order.expire(series)
      const numbers = series.missing(now)
      if (numbers.length > 0) this.#ask(series, numbers)
    }
    if (this.#newestAt <= now) this.#tellNewest()
  }

  /** An event was delivered or sent. Pings tell its number from the next look on. */
  onEvent(): void {
    this.#newestAt = Math.min(this.#newestAt, this.#context.clock.now + NEWEST_AFTER)
  }

  /** A message of these types: memberlist's type byte at `start`, then Serf's. */
  receive(bytes: Uint8Array, start: number, end: number): void {
    const { counters } = this.#context
    const type = bytes[start + 1]
    if (type === SERF.eventQuestion) {
      const question = readEventQuestion(bytes, start + 2, end)
      if (question !== undefined) return this.#answer(question)
    } else if (type === SERF.eventAnswer) {
      const answer = readEventAnswer(bytes, start + 2, end)
      if (answer !== undefined) return this.#onAnswer(answer)
    } else {
      const newest = readNewestEvents(bytes, start + 2, end)
      if (newest !== undefined) return this.#onNewest(newest)
    }
    counters.add('drop.event-repair')
  }

  #ask(series: EventSeries, numbers: number[]): void {
    const { members, self, counters } = this.#context
    const { source, processNumber, tries } = series
    const isRelayed = tries > RELAYED_AFTER
    const question = writeEventQuestion({
      ...{ from: members.name(self.row), source, processNumber, numbers, isRelayed },
      since: series.next === 0 ? this.#recent() : 0,
    })
    counters.add('events.asked')
    const sender = members.find(source, 0, source.length)
    // Also a sender that counts as failed: after a cut its events come before it is alive again.
    if (sender >= 0 && sender !== self.row && !series.hasEnded) {
      this.#send(sender, question)
      if (isRelayed) this.#relay(sender, question)
    }
    if (tries > OTHERS_AFTER || series.hasEnded) this.#askAnother(source, question)
  }

  #askAnother(source: Uint8Array, question: Uint8Array): void {
    const { members, random, self } = this.#context
    const names = [...this.#speakers.values()]
    // Some of them may be gone.
    for (let draws = Math.min(8, names.length); draws > 0; draws--) {
      const name = names[random.below(names.length)]
      const row = members.find(name, 0, name.length)
      if (row < 0 || row === self.row || !isActive(members.state[row])) continue
      if (members.hasName(row, source, 0, source.length)) continue
      return this.#send(row, question)
    }
  }

  /**
   * Sends what this member has of the numbers. The sender also says from which number on it has
   * all.
   */
  #answer({ from, source, processNumber, numbers, since, isRelayed }: EventQuestion): void {
    const { members, self } = this.#context
    this.#hearSpeaker(from)
    const row = members.find(from, 0, from.length)
    if (row < 0 || row === self.row) return
    const series = this.#order.find(source, 0, source.length, processNumber)
    const kept = series === undefined ? NO_EVENTS : this.#order.kept(series)
    const isOwn = series !== undefined && this.#order.isOwn(series)
    const first = isOwn ? firstOf(series, kept, since) : 0
    const hasEnded = !isOwn && members.hasName(self.row, source, 0, source.length)
    const events = this.#eventsOf(kept, numbers, Math.max(first, 1))
    const name = { source: source.slice(), processNumber }
    const send = (some: Uint8Array[]) => {
      const message = writeEventAnswer({ ...name, first, hasEnded, events: some })
      this.#send(row, message)
      if (isRelayed) this.#relay(row, message)
    }
    const room =
      this.#context.broadcasts.longest - ANSWER_FRAME.bytes - source.length - RELAY_FRAME - from.length
    let some: Uint8Array[] = []
    let used = 0
    for (const event of events) {
      const bytes = event.length + ANSWER_FRAME.perEvent
      if (used + bytes > room && some.length > 0) {
        send(some)
        some = []
        used = 0
      }
      // It fills a packet by itself.
      if (bytes > room) this.#send(row, event)
      else some.push(event)
      used += bytes
    }
    if (some.length > 0 || (events.length === 0 && (first > 0 || hasEnded))) send(some)
  }

  #eventsOf(
    kept: ReadonlyMap<number, NumberedEvent>,
    numbers: readonly number[],
    first: number,
  ): Uint8Array[] {
    const { clock, counters } = this.#context
    const events: Uint8Array[] = []
    const take = (event: NumberedEvent | undefined) => {
      if (event === undefined || events.length === MOST_IN_ANSWER || !this.#budget.take(clock.now)) return
      events.push(event.event.bytes)
    }
    for (let i = 0; i < numbers.length; i += 2) {
      const from = Math.max(first, numbers[i])
      const to = numbers[i + 1]
      // A question can name more numbers than there are events.
      if (to - from < kept.size) for (let number = from; number <= to; number++) take(kept.get(number))
      else for (const [number, event] of kept) if (number >= from && number <= to) take(event)
    }
    counters.add('events.repaired', events.length)
    return events
  }

  #onAnswer({ source, processNumber, first, hasEnded, events }: EventAnswer): void {
    const series = this.#order.find(source, 0, source.length, processNumber)
    if (series === undefined || this.#order.isOwn(series)) return
    series.onAnswer(this.#context.clock.now)
    if (hasEnded) series.hasEnded = true
    if (first > 0) this.#order.begin(series, first)
    for (const event of events) this.#take(event)
  }

  #onNewest({ from, newest }: NewestEvents): void {
    this.#hearSpeaker(from)
    // It is not known yet which events are from before this member came.
    if (this.#order.since === 0) return
    for (const { source, processNumber, number } of newest) {
      const series = this.#order.findOrAdd(source, 0, source.length, processNumber)
      if (!this.#order.isOwn(series)) this.#order.hear(series, number)
    }
  }

  #hearSpeaker(name: Uint8Array): void {
    const key = toLatin(name)
    if (!this.#speakers.has(key)) this.#speakers.set(key, name.slice())
  }

  /**
   * Gives the detector the newest numbers of recent senders: another part of them each time, if
   * there are many.
   */
  #tellNewest(): void {
    const { clock, outbox, random, settings } = this.#context
    const since = clock.now - Math.max(NEWEST_FOR, NEWEST_FOR_PROBES * settings.probeInterval)
    const active = [...this.#order.latest()].filter(({ activeAt }) => activeAt >= since)
    this.#newestAt = active.length === 0 ? Number.POSITIVE_INFINITY : clock.now + NEWEST_EVERY
    const first = random.below(active.length)
    const list: NewestEvent[] = []
    let bytes = 0
    for (const { source, processNumber, newest } of [...active.slice(first), ...active.slice(0, first)]) {
      bytes += source.length + NEWEST_BYTES
      if (bytes > MOST_NEWEST_BYTES && list.length > 0) break
      list.push({ source, processNumber, number: newest })
    }
    outbox.toDetector({ type: 'newest-events', bytes: list.length === 0 ? NOTHING : writeNewest(list) })
  }

  #send(row: number, message: Uint8Array): void {
    const { outbox } = this.#context
    outbox.addPacket(row, message)
    outbox.sendPackets()
  }

  /**
   * Sends a message by way of another member. Serf agents pass on messages that they do not know,
   * so this works where no direct way exists.
   */
  #relay(to: number, message: Uint8Array): void {
    const { members, random, self } = this.#context
    const isHelper = (row: number) => row !== to && row !== self.row && isActive(members.state[row])
    const [helper] = chooseRows(members.list, random, 1, isHelper)
    if (helper === undefined) return
    const writer = new Writer()
    writer.byte(MESSAGE.user)
    writeRelay(writer, {
      ...{ address: members.address(to), port: members.port[to], name: members.name(to) },
      inner: message.subarray(1),
    })
    this.#send(helper, writer.copy())
  }
}

/** The first event that its sender still has, and that is not older than a Lamport time. */
function firstOf(series: EventSeries, kept: ReadonlyMap<number, NumberedEvent>, since: number): number {
  for (const [number, { lamportTime }] of kept) if (lamportTime >= since) return number
  return series.next
}
