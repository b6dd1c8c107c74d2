/** The list of the work that a drain waits for. Its waits, its result and its warning all read this list. */

import { WARM_UP_TOPIC } from '../../links/frames/protocol.ts'
import type { Links } from '../../links/links.ts'
import { Job } from '../../links/sending/job.ts'
import type { Request } from '../../links/sending/request.ts'
import { PRESENCE_TOPIC_PREFIX } from '../../util/presence-topic.ts'
import type { MainThread } from '../environment.ts'
import type { Handlers } from '../events/handler-threads.ts'
import type { Listeners } from '../events/listeners.ts'
import type { ReaderWatch } from './reader-watch.ts'
import type { Tasks } from './tasks.ts'
import { describeReader, phrase, quote } from './unfinished-work.ts'

/** One kind of work. A drain waits twice, before and after its leave, and makes the list anew for each wait. */
export interface PendingWork {
  isBusy(): boolean
  /** The phrases that follow "It was still waiting for" in the warning. Called only while it is busy. */
  describe(): string[]
  /** Resolves when the work that exists now has ended, so that a steady supply cannot hold the drain. */
  ended?(): Promise<unknown>
  /** The drain also waits until this is false for all entries at once. It is polled, so it must be cheap. */
  holdsDrain?(): boolean
  /** Whether it waits for other members. If those are unreachable, the result is `undelivered`, not `deadline`. */
  readonly isOutgoing?: boolean
}

export interface WorkSources {
  readonly mainThread: MainThread
  readonly links: Links
  readonly handlers: Handlers
  readonly listeners: Listeners
  readonly readers: ReaderWatch
  readonly tasks: Tasks
  readonly retries: Tasks
  /** The deadline of the drain, by `mainThread.now()`. */
  readonly deadline: number
  /** Aborted when the drain is over. */
  readonly signal: AbortSignal
}

export function pendingWork(sources: WorkSources, hasLeft: boolean): PendingWork[] {
  const { mainThread, links, handlers, listeners, readers, tasks, retries, deadline, signal } = sources
  const { sender, receiver, ending, memory } = links
  const queries = () => listeners.openQueries.filter(({ state }) => !hasLeft || state === 'running')
  const passed = (date: number) => mainThread.sleep(Math.max(0, date - mainThread.date()), signal)
  const queues = () => sender.peers.filter(({ mayReceive, ledger }) => mayReceive && !ledger.isConfirmed)
  const inbound = () => [...receiver.links].filter(({ state, isInUse }) => state === 'closing' && isInUse)
  const ownJobs = () => sender.requests.values().filter((request) => request instanceof Job)
  const shortRequests = () =>
    sender.requests.values().filter((request) => request.deadline < deadline && isOfApplication(request))
  const streams = () => [...sender.streams.open].filter(({ isDone }) => !isDone)
  const allDone = <Item>(items: Item[], isDone: (item: Item) => boolean) =>
    ending.until(() => {
      while (items.length > 0 && isDone(items[items.length - 1])) items.pop()
      return items.length === 0
    })
  return [
    {
      ...named('handlers of the topics', () => receiver.inbox.busyTopics.map(quote)),
      ended: () => (hasLeft ? ending.finishReceiving() : ending.handled()),
      holdsDrain: () => hasLeft && !receiver.inbox.isIdle,
    },
    {
      isBusy: () => !handlers.isIdle,
      describe: () => phrase('handlers in threads of', handlers.busyNames.map(quote)),
      ended: () => handlers.settled(),
      holdsDrain: () => hasLeft && handlers.namesWithMessages.length > 0,
    },
    {
      ...named('listeners of the queries', () => queries().map(({ query }) => quote(query.name))),
      ended: () =>
        Promise.all(queries().map(({ query, over }) => Promise.race([over, passed(query.deadline)]))),
    },
    {
      isBusy: () => listeners.hasQueuedEvents,
      describe: () => ['listeners of user events'],
      holdsDrain: () => hasLeft && listeners.hasQueuedEvents,
    },
    {
      ...named('loops over', () => readers.busy.map(describeReader)),
      holdsDrain: () => readers.poll(hasLeft ? 'all' : 'present'),
    },
    // The warning has a sentence of its own for the tasks of leaders, with their remedy.
    { isBusy: () => !tasks.isIdle, describe: () => [], ended: () => tasks.ended() },
    {
      ...named('the requests', () => [
        ...sender.requests
          .values()
          .filter((one) => !(one instanceof Job || one.parts || one.call.isBackground))
          .map(({ call }) => `${quote(call.topic)} to ${quote(call.member)}`),
        ...retries.names.map((topic) => `${quote(topic)} to the owner of a key`),
      ]),
      // Only the second wait covers first attempts, so that a loop of long polls holds the drain for one poll.
      ended: () => Promise.all([retries.ended(), hasLeft && allDone(shortRequests(), isCallOver)]),
      isOutgoing: true,
    },
    {
      ...named('the jobs', () => ownJobs().map(({ topic }) => quote(topic))),
      ended: () => allDone(ownJobs(), ({ isCancelled }) => isCancelled),
    },
    {
      ...named('the streams', () => streams().map(({ request }) => quote(request.topic))),
      ended: () => allDone(streams(), ({ isDone }) => isDone),
    },
    // All other work can publish, so the drain waits for these last, in `finishSending()`.
    { ...named('the queues for', () => queues().map(({ name }) => quote(name))), isOutgoing: true },
    {
      isBusy: () => memory.backlog.bytes > 0,
      describe: () => ['broadcasts of Socket.IO'],
      holdsDrain: () => hasLeft && memory.backlog.bytes > 0,
      isOutgoing: true,
    },
    // `finishReceiving()` waits for these.
    named('the links from', () => inbound().map(({ origin }) => quote(origin.name))),
  ]
}

export function describeBusy(list: readonly PendingWork[]): string[] {
  return list.flatMap((work) => (work.isBusy() ? work.describe() : []))
}

/** A process that ends has no use for the responses to its warm-up, its presence or other background requests. */
function isOfApplication({ topic, call }: Request): boolean {
  return !call.isBackground && topic !== WARM_UP_TOPIC && !topic.startsWith(PRESENCE_TOPIC_PREFIX)
}

function isCallOver({ isCancelled, call }: Request): boolean {
  return isCancelled && !call.retriedCall?.isRetrying
}

/** Work that is busy while it has names. */
function named(kind: string, names: () => readonly string[]): PendingWork {
  return { isBusy: () => names().length > 0, describe: () => phrase(kind, names()) }
}
