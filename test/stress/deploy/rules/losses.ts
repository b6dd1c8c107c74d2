/** What must follow if a published message does not arrive, and what a drain that returns `done` rules out. */
import type { EntryOf } from '../history.ts'
import { Finding } from './finding.ts'
import { RECOVERY_MS } from './progress.ts'
import { type Life, NEVER, type Timeline } from './timeline.ts'

/** A loss that no later message reveals is reported within this time. It covers the slowest detection of a failure. */
export const REPORT_DUE_MS = 10_000

/** A message, and a process that had subscribed when it was published. */
interface Delivery {
  publisher: Life
  subscriber: Life
  message: EntryOf<'publish'>
  isHandled: boolean
  /** Whether an earlier message of this publisher and topic has arrived. */
  hasPrevious: boolean
  /** When the next one did. */
  nextAt: number
}

function* deliveries({ lives }: Timeline): Generator<Delivery> {
  for (const subscriber of lives) {
    for (const publisher of lives) {
      if (publisher.startedAt > subscriber.lastSignAt || publisher.lastSignAt < subscriber.startedAt) continue
      for (const topic of new Set(publisher.all('publish').map((message) => message.topic)))
        yield* deliveriesOf(publisher, subscriber, topic)
    }
  }
}

function* deliveriesOf(publisher: Life, subscriber: Life, topic: string): Generator<Delivery> {
  const handled = subscriber
    .all('handle')
    .filter((one) => one.from === publisher.label && one.topic === topic)
    .sort((a, b) => a.number - b.number)
  let next = 0
  for (const message of publisher.all('publish')) {
    if (message.topic !== topic || (message.to ?? subscriber.label) !== subscriber.label) continue
    while (next < handled.length && handled[next].number < message.number) next += 1
    if (message.at < subscriber.readyAt && next === 0) continue
    const { number, at: nextAt } = handled.at(next) ?? { number: 0, at: NEVER }
    yield {
      publisher,
      subscriber,
      message,
      isHandled: number === message.number,
      hasPrevious: next > 0,
      nextAt,
    }
  }
}

/** A report counts only after the publication: state that was reloaded earlier lacks the message. */
function lostAt({ publisher, subscriber, message }: Delivery): number {
  const reports = subscriber.all('messages-lost')
  return reports.find(({ member, at }) => member === publisher.member && at >= message.at)?.at ?? NEVER
}

function resyncAt({ publisher, subscriber, message }: Delivery): number {
  const covers = ({ members, at }: EntryOf<'resync'>) =>
    at >= message.at && (members?.includes(publisher.member) ?? true)
  return subscriber.all('resync').find(covers)?.at ?? NEVER
}

const isAddressed = ({ publisher, subscriber, message }: Delivery) =>
  publisher.listsAlive(subscriber.member, message.at)

const listEachOther = (delivery: Delivery) =>
  isAddressed(delivery) && delivery.subscriber.listsAlive(delivery.publisher.member, delivery.message.at)

/** Once a stream has begun, the subscriber relies on it, whatever the member lists show for a while. */
const isOwed = (delivery: Delivery) => delivery.hasPrevious || listEachOther(delivery)

const nameOf = ({ publisher, message }: Delivery) =>
  `${message.topic} ${message.number} of ${publisher.label}`

export function noSilentGap(timeline: Timeline): Finding {
  const finding = new Finding()
  for (const delivery of deliveries(timeline)) {
    if (!isOwed(delivery)) continue
    const { subscriber, message } = delivery
    const fault = delivery.isHandled ? undefined : faultOfReport(delivery, timeline)
    finding.observe(
      fault === undefined,
      message.at,
      () => `${subscriber.label} lacks ${nameOf(delivery)}, ${fault}`,
    )
  }
  return finding
}

function faultOfReport(delivery: Delivery, timeline: Timeline): string | undefined {
  const { publisher, subscriber, message, hasPrevious, nextAt } = delivery
  if (hasPrevious && nextAt !== NEVER && listEachOther(delivery) && lostAt(delivery) > nextAt)
    return 'without messages-lost before the next message'
  const silentUntil = Math.min(resyncAt(delivery), subscriber.stoppedAt, timeline.endsAt)
  const clock = timeline.clock(publisher.member, subscriber.member)
  return clock.exceeds(message.at, silentUntil, REPORT_DUE_MS) ? 'without a resync in time' : undefined
}

/** Whether a running process lacks a message of one that has stopped, and has no report of that yet. */
export function awaitsReport(timeline: Timeline): boolean {
  for (const delivery of deliveries(timeline)) {
    const { publisher, subscriber, message, isHandled } = delivery
    if (isHandled || subscriber.stoppedAt !== NEVER || publisher.stoppedAt === NEVER) continue
    if (!isOwed(delivery) || resyncAt(delivery) !== NEVER) continue
    const clock = timeline.clock(publisher.member, subscriber.member)
    if (!clock.exceeds(message.at, timeline.endsAt, REPORT_DUE_MS)) return true
  }
  return false
}

/** A drain does not answer for a loss that was reported before it, or that belongs to the join of the subscriber. */
function isOlderLoss(delivery: Delivery, drained: Life, timeline: Timeline): boolean {
  const { publisher, subscriber, message, hasPrevious } = delivery
  const reportedAt = resyncAt(delivery)
  const clock = timeline.clock(publisher.member, subscriber.member)
  const isJoining = !hasPrevious && !clock.exceeds(subscriber.readyAt, message.at, RECOVERY_MS)
  return reportedAt < drained.stoppedAt || (isJoining && reportedAt !== NEVER)
}

export function drainDelivers(timeline: Timeline): Finding {
  const finding = new Finding()
  for (const delivery of deliveries(timeline)) {
    const { publisher, subscriber, message, isHandled } = delivery
    const { doneAt } = publisher
    if (doneAt === NEVER || subscriber.stoppedAt < doneAt || !isAddressed(delivery)) continue
    // A subscriber that is cut off right after the drain may not have called its handler yet.
    const hadTime = () =>
      subscriber.doneAt !== NEVER ||
      timeline
        .clock(subscriber.member)
        .exceeds(doneAt, Math.min(subscriber.stoppedAt, timeline.endsAt), RECOVERY_MS)
    const isKept = isHandled || isOlderLoss(delivery, publisher, timeline) || !hadTime()
    finding.observe(
      isKept,
      message.at,
      () => `${subscriber.label} lacks ${nameOf(delivery)}, whose drain was done`,
    )
  }
  return finding
}

export function drainHandles(timeline: Timeline): Finding {
  const finding = new Finding()
  for (const delivery of deliveries(timeline)) {
    const { publisher, subscriber, message, isHandled } = delivery
    if (subscriber.doneAt === NEVER || message.at > subscriber.stoppedAt || !isAddressed(delivery)) continue
    // A subscriber cannot wait for the messages of a publisher that has crashed or is paused.
    const wasHindered = () =>
      timeline
        .disturbances(publisher.member)
        .filter(({ kind }) => kind !== 'start' && kind !== 'drain')
        .some(({ from, until }) => until > message.at && from < subscriber.doneAt)
    const isKept = isHandled || isOlderLoss(delivery, subscriber, timeline) || wasHindered()
    finding.observe(
      isKept,
      message.at,
      () => `the drain of ${subscriber.label} was done without ${nameOf(delivery)}`,
    )
  }
  for (const life of timeline.lives) {
    for (const { how, running, at } of life.all('drained'))
      if (how === 'done')
        finding.observe(
          running === 0,
          at,
          () => `the drain of ${life.label} was done while ${running} handlers ran`,
        )
  }
  return finding
}
