/** Names the work that a drain or a shutdown has left unfinished, for their warnings. */
import type { Links } from '../links/links.ts'
import type { MessageReader } from '../util/async-queue.ts'
import { printable } from '../util/printable.ts'
import type { Handlers } from './events/handler-threads.ts'
import type { Listeners } from './events/listeners.ts'

/** Of each kind of work, a warning has this many names, and counts the others. */
const MAX_NAMES = 3
/** Longer names are shortened, so that every kind of work fits in one line of the log. */
const MAX_NAME_CHARS = 64

interface Parts {
  readonly links: Links
  readonly handlers: Handlers
  readonly listeners: Listeners
}

/** What a drain is waiting for, other than `until` and jobs. */
export function pendingWork(
  { links, handlers, listeners }: Parts,
  readers: readonly MessageReader[],
): string[] {
  const { sender, receiver, memory } = links
  const queries = listeners.openQueries.filter(({ state }) => state === 'running')
  const requests = sender.requests.values().map(({ call }) => `${quote(call.topic)} to ${quote(call.member)}`)
  for (const { topic } of sender.pausedCalls) requests.push(`${quote(topic)} to the owner of a key`)
  const queues = sender.peers.filter(({ mayReceive, ledger }) => mayReceive && !ledger.isConfirmed)
  const inbound = [...receiver.links].filter(({ state, isInUse }) => state === 'closing' && isInUse)
  return [
    ...phrase('handlers of the topics', receiver.inbox.busyTopics.map(quote)),
    ...phrase('handlers in threads of', handlers.busyNames.map(quote)),
    ...phrase(
      'listeners of the queries',
      queries.map(({ query }) => quote(query.name)),
    ),
    ...(listeners.hasQueuedEvents ? ['listeners of user events'] : []),
    ...phrase('loops over', readers.map(describeReader)),
    ...phrase('the requests', requests),
    ...phrase(
      'the queues for',
      queues.map(({ name }) => quote(name)),
    ),
    ...(memory.backlog.bytes > 0 ? ['broadcasts of Socket.IO'] : []),
    ...phrase(
      'the links from',
      inbound.map(({ origin }) => quote(origin.name)),
    ),
  ]
}

/** What the application has given up during a drain. `stopped`: the names of handlers in threads. */
export function abandonedWork(readers: readonly MessageReader[], stopped: readonly string[]): string[] {
  return [
    ...phrase('messages were left unread in', readers.map(describeReader)),
    ...phrase('stop() has cut off handlers in threads of', stopped.map(quote)),
  ]
}

/** The received messages and events that a shutdown would discard now. */
export function unhandledMessages({ links, handlers }: Parts): string[] {
  return [
    ...phrase('messages that were waiting for handlers of', links.receiver.inbox.behindTopics.map(quote)),
    ...phrase('calls of handlers in threads of', handlers.namesWithMessages.map(quote)),
  ]
}

/** The published messages that a shutdown would discard now. Without a leave, the subscribers report those. */
export function unsentMessages({ links }: Parts, hasLeft: boolean): string[] {
  const queues = links.sender.peers.filter(({ mayReceive, ledger }) => mayReceive && ledger.hasQueuedMessages)
  return [
    ...phrase('messages that were queued for', hasLeft ? queues.map(({ name }) => quote(name)) : []),
    ...(links.memory.backlog.bytes > 0 ? ['broadcasts of Socket.IO'] : []),
  ]
}

export function describeLateJobs(names: readonly string[]): string {
  if (names.length === 0) return ''
  const calls = listOf(names.map((name) => `lead(${quote(name)})`))
  return `${calls} did not end in time. Check that the work stops at its signal, and that the store responds`
}

function describeReader({ topic }: MessageReader): string {
  return topic === undefined ? 'events()' : `messages(${quote(topic)})`
}

/** Returns no phrase for no names. */
function phrase(kind: string, names: readonly string[]): string[] {
  return names.length === 0 ? [] : [`${kind} ${listOf([...new Set(names)])}`]
}

function listOf(names: readonly string[]): string {
  const more = names.length > MAX_NAMES ? ` and ${names.length - MAX_NAMES} more` : ''
  return names.slice(0, MAX_NAMES).join(', ') + more
}

function quote(name: string): string {
  return printable(
    JSON.stringify(name.length > MAX_NAME_CHARS ? `${name.slice(0, MAX_NAME_CHARS)}...` : name),
  )
}
