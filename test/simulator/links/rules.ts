/**
 * The guarantees of messaging as rules about a history. Each rule yields a description of every violation.
 * The number in its name is that of its subject: 1 payloads, 2 delivery and order, 3 lost messages and
 * 4 failed requests in docs/guide/messaging.md, 5 slow subscribers in docs/guide/overload.md,
 * 6 stopping in docs/guide/graceful-shutdown.md, and 7 opening links in docs/internals/links.md.
 */
import { CHANGING_TOPIC, SLOW_TOPIC } from './application.ts'
import { type Entry, History, type Recorded } from './history.ts'

export type Rules = Readonly<Record<string, (history: History) => Iterable<string>>>

export interface Violation {
  rule: string
  detail: string
}

export interface LinkReport {
  violations: Violation[]
  /** How often each episode, entry and outcome occurred. */
  counts: Record<string, number>
  entries: readonly Entry[]
}

/** The bound for anything that takes a few round trips of the simulated network. */
const PROMPT_MS = 100
/** The time in which a healthy cluster delivers a message, also behind a flood. */
const DELIVERY_MS = 2_000
const MAX_PUBLISH_WAIT_MS = 2_000
/** The sender's queue and the window of a topic, with room to spare. */
const MAX_BACKLOG_BYTES = 3 * 2 ** 20

/**
 * A message that a process must receive: its subscription was ready before the call, or the publisher
 * had handled something that the process sent after subscribing.
 */
interface Due {
  message: Recorded<'publish'>
  receiver: string
  /** The end of that subscription, if it was closed. */
  closed: Recorded<'unsubscribed'> | undefined
}

function* undelivered(history: History): Iterable<Due> {
  for (const { process: receiver, topic, index } of history.all('subscribing')) {
    const member = history.memberOf(receiver)
    const closed = history
      .by('unsubscribed', receiver)
      .find((one) => one.topic === topic && one.index > index)
    const lastIndex = (closed ?? history.by('end', receiver).at(0))?.index ?? Number.POSITIVE_INFINITY
    const ready = history.by('subscribed', receiver).find((one) => one.topic === topic && one.index > index)
    const isKnownAt = ({ process, index: at }: Recorded<'publish'>): boolean =>
      at > (ready?.index ?? at) ||
      history.by('handle', process).some((handle) => {
        const sent = handle.index > index && handle.index < at ? history.sent(handle.id) : undefined
        return sent?.process === receiver && sent.index > index
      })
    for (const message of history.all('publish')) {
      if (message.topic !== topic || message.index < index || message.index > lastIndex) continue
      if (!message.members.includes(member)) continue
      if (history.of('handle', message.id).some(({ process }) => process === receiver)) continue
      if (isKnownAt(message)) yield { message, receiver, closed }
    }
  }
}

/** Whether a member has published on a topic of a process before it listed that process. */
function wasUnlisted(history: History, receiver: string, source: string, before: number): boolean {
  const topics = history.by('subscribed', receiver).map(({ topic }) => topic)
  return history
    .all('publish')
    .some(
      ({ process, topic, members, isBroadcast, at }) =>
        isBroadcast &&
        at <= before &&
        history.memberOf(process) === source &&
        topics.includes(topic) &&
        !members.includes(history.memberOf(receiver)),
    )
}

/** The requests that have settled. */
function* exchanges(history: History): Iterable<[Recorded<'request'>, Recorded<'response'>]> {
  for (const response of history.all('response')) yield [history.of('request', response.id)[0], response]
}

function settledAt(history: History, type: 'response' | 'published', id: string): number {
  return history.of(type, id).at(0)?.at ?? Number.POSITIVE_INFINITY
}

/** These hold at any speed of the machine, so they apply to real processes too. */
export const SAFETY: Rules = {
  *'1: payloads and responses arrive as they were at the call'(history) {
    for (const { id, topic, source, isRequest, isIntact, process } of history.all('handle')) {
      const sent = history.sent(id)
      const isSame = sent?.topic === topic && history.memberOf(sent.process) === source
      if (!isIntact || !isSame || isRequest !== (sent.type === 'request')) yield `${id} at ${process}`
    }
    for (const { id, outcome } of history.all('response'))
      if (outcome === 'corrupt') yield `response to ${id}`
  },

  *'2: a message is handled at most once by each process, and a request by one process'(history) {
    for (const { id, process, index, isRequest } of history.all('handle')) {
      const earlier = history.of('handle', id).filter((other) => other.index < index)
      if (earlier.some((other) => isRequest || other.process === process)) yield `${id} at ${process}`
    }
  },

  *'2: handlers are called in the order in which one process sent on one topic'(history) {
    const last = new Map<string, number>()
    for (const { id, process, topic } of history.all('handle')) {
      const sent = history.sent(id)
      if (sent === undefined) continue
      const stream = `${sent.process} ${process} ${topic}`
      if (sent.sequence >= (last.get(stream) ?? 0)) last.set(stream, sent.sequence)
      else yield `${id} after number ${last.get(stream)} at ${process}`
    }
  },

  *'2: only the addressed member handles a request'(history) {
    for (const { id, member } of history.all('request')) {
      for (const { process } of history.of('handle', id))
        if (history.memberOf(process) !== member) yield `${id} for ${member} at ${process}`
    }
  },

  *'3: a lost message is reported, before the next one of its topic'(history) {
    for (const { message, receiver, closed } of undelivered(history)) {
      const source = history.memberOf(message.process)
      const report = history
        .by('messages-lost', receiver)
        .find((lost) => lost.source === source && lost.index > message.index)
      const next = history.by('handle', receiver).find(({ id, topic, index }) => {
        if (topic !== message.topic || index < message.index || index > (report?.index ?? index)) return false
        const sent = history.sent(id)
        // One exception: a message to one name does not wait for a late subscription.
        if (topic === CHANGING_TOPIC && sent?.type === 'publish' && !sent.isBroadcast) return false
        return sent?.process === message.process && sent.sequence > message.sequence
      })
      const bothRun =
        Math.min(history.endOf(receiver), history.endOf(message.process)) === Number.POSITIVE_INFINITY
      if (next !== undefined && next.index < (closed?.index ?? Number.POSITIVE_INFINITY))
        yield `${receiver} handled ${next.id} without ${message.id}`
      else if (report === undefined && closed === undefined && bothRun)
        yield `${receiver} missed ${message.id}`
    }
  },

  *'4: no handler gets a request that failed without mayHaveRun'(history) {
    for (const { id, outcome, mayHaveRun } of history.all('response'))
      if (!mayHaveRun && history.of('handle', id).length > 0) yield `${id}: ${outcome}`
  },

  *'7: a process that does not send dials no link'(history) {
    for (const { process, links } of history.all('dialled')) {
      const hasSent = history.by('publish', process).length + history.by('request', process).length > 0
      if (links > 0 && !hasSent) yield `${process} has ${links} outbound links`
    }
  },
}

/** These need virtual time. */
export const TIMING: Rules = {
  *'3: a healthy cluster loses no message and reports no loss'(history) {
    for (const { message, receiver, closed } of undelivered(history)) {
      const dueAt = message.at + DELIVERY_MS
      if (history.isCalm(message.at, dueAt) && (closed?.at ?? dueAt) >= dueAt)
        yield `${receiver} missed ${message.id}`
    }
    for (const { process, source, at } of history.all('messages-lost'))
      if (history.isCalm(0, at) && !wasUnlisted(history, process, source, at))
        yield `${process} reported a loss from ${source}`
  },

  *'3: resync follows the last messages that an ended publisher has lost'(history) {
    for (const { message, receiver, closed } of undelivered(history)) {
      if (closed !== undefined || history.endOf(receiver) !== Number.POSITIVE_INFINITY) continue
      const source = history.memberOf(message.process)
      const isReported = history
        .by('resync', receiver)
        .some(({ index, members }) => index > message.index && (members?.includes(source) ?? true))
      if (!isReported) yield `${receiver} missed ${message.id}`
    }
  },

  *'4: in a healthy cluster a request has the result of its handler'(history) {
    for (const [{ id, at, expected }, response] of exchanges(history)) {
      if (response.outcome !== expected && history.isCalm(at, response.at))
        yield `${id}: ${response.outcome} instead of ${expected}`
    }
  },

  *'4: a request settles by its timeout, and does not time out earlier'(history) {
    for (const { id, process, at, timeoutMs } of history.all('request')) {
      const dueAt = at + timeoutMs
      const settled = settledAt(history, 'response', id)
      if (settled > dueAt + PROMPT_MS && history.isRunning(process, at, dueAt + PROMPT_MS))
        yield `${id} is late`
      if (settled < dueAt - 1 && history.of('response', id)[0].outcome === 'timeout') yield `${id} is early`
    }
  },

  *'4: a request rejects as soon as its member fails or is killed'(history) {
    const killed = history.all('end').filter(({ isClean }) => isClean)
    for (const { id, process, member, index } of history.all('request')) {
      const causes = [
        ...history.by('member-failed', process).filter((failure) => failure.member === member),
        ...killed.filter((end) => history.memberOf(end.process) === member),
      ]
      for (const { at, type } of causes.filter((cause) => cause.index > index)) {
        if (
          settledAt(history, 'response', id) > at + PROMPT_MS &&
          history.isRunning(process, at, at + PROMPT_MS)
        )
          yield `${id} is pending after ${type} of ${member}`
      }
    }
  },

  *'4: the signal of a handler aborts if, and only if, its caller has given up'(history) {
    for (const [request, { id, outcome, at }] of exchanges(history)) {
      const [signal, handled] = [history.of('signal', id).at(0), history.of('handled', id).at(0)]
      if (handled === undefined) continue
      if (outcome === 'answered' && signal !== undefined && signal.index < handled.index)
        yield `${id} was answered`
      const dueAt = at + PROMPT_MS
      if (handled.at > dueAt && history.isCalm(request.at, dueAt) && (signal?.at ?? handled.at) > dueAt)
        yield `${id}: no signal after ${outcome}`
    }
  },

  *'5: a blocked subscriber holds up a publisher for at most two seconds'(history) {
    for (const { id, process, topic, at } of history.all('publish')) {
      const dueAt = at + MAX_PUBLISH_WAIT_MS + PROMPT_MS
      if (
        topic !== SLOW_TOPIC &&
        settledAt(history, 'published', id) > dueAt &&
        history.isRunning(process, at, dueAt)
      )
        yield id
    }
  },

  *'5: a slow subscriber sets the pace of a publisher that awaits'(history) {
    const slow = history.all('publish').filter(({ topic }) => topic === SLOW_TOPIC)
    const steps = slow.flatMap(({ id, bytes }) => [
      ...history.of('published', id).map(({ index }) => ({ id, index, bytes })),
      ...history.of('handle', id).map(({ index }) => ({ id, index, bytes: -bytes })),
    ])
    let backlog = 0
    for (const { id, bytes } of steps.sort((a, b) => a.index - b.index)) {
      backlog += bytes
      if (backlog > MAX_BACKLOG_BYTES) yield `${backlog} bytes wait after ${id}`
    }
  },

  *'5: a slow subscriber does not delay requests on other topics'(history) {
    for (const { id, topic, at, expected } of history.all('request')) {
      const dueAt = at + PROMPT_MS
      if (topic === SLOW_TOPIC || expected === 'no-subscriber' || !history.isCalm(at, dueAt)) continue
      if ((history.of('handle', id).at(0)?.at ?? Number.POSITIVE_INFINITY) > dueAt) yield id
    }
  },

  *'6: drain() waits for handlers and their responses'(history) {
    for (const drained of history.all('drained')) {
      const { process } = drained
      const [drain] = history.by('drain', process)
      for (const { id } of history.by('handle', process).filter(({ index }) => index < drain.index)) {
        if (!history.of('handled', id).some((one) => one.process === process && one.index < drained.index))
          yield `${id} still runs at ${process}`
      }
      for (const [{ id, member, isReady, expected, at }, response] of exchanges(history)) {
        const isDuring = isReady && at < drained.at && response.index > drain.index
        if (
          isDuring &&
          member === history.memberOf(process) &&
          response.mayHaveRun &&
          response.outcome !== expected
        )
          yield `${id}: ${response.outcome}`
      }
    }
  },

  *'6: leave() first sends what is queued'(history) {
    for (const { message, receiver, closed } of undelivered(history)) {
      const leave = history.by('leave', message.process).at(0)
      if (leave === undefined || closed !== undefined || message.index > leave.index) continue
      if (history.isCalm(message.at, leave.at - 1)) yield `${receiver} missed ${message.id}`
    }
  },

  *'6: shutdown() does not wait, and settles the requests of its process'(history) {
    for (const { process, at } of history.all('shutdown')) {
      if (history.endOf(process) > at + PROMPT_MS) yield `${process} took ${history.endOf(process) - at} ms`
      for (const { id } of history.by('request', process))
        if (history.of('response', id).length === 0) yield `${id} is pending`
    }
  },
}

/** The first violation of each rule. */
export function violations(history: History, rules: Rules): Violation[] {
  return Object.entries(rules).flatMap(([rule, check]) => {
    const [detail] = check(history)
    return detail === undefined ? [] : [{ rule, detail }]
  })
}

/** `played`: the names of the episodes or steps of the run. */
export function reportOf(entries: readonly Entry[], rules: Rules, played: readonly string[]): LinkReport {
  const counts: Record<string, number> = {}
  for (const name of [
    ...played,
    ...entries.map((entry) => ('outcome' in entry ? entry.outcome : entry.type)),
  ])
    counts[name] = (counts[name] ?? 0) + 1
  return { violations: violations(new History(entries), rules), counts, entries }
}
