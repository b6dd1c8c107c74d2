/** Names the work that a drain or a shutdown has left unfinished, for their warnings. */
import type { Links } from '../../links/links.ts'
import type { MessageReader } from '../../util/async-queue.ts'
import { printable } from '../../util/printable.ts'
import type { Handlers } from '../events/handler-threads.ts'

/** Of each kind of work, a warning has this many names, and counts the others. */
const MAX_NAMES = 3
/** Longer names are shortened, so that every kind of work fits in one line of the log. */
const MAX_NAME_CHARS = 64

interface Components {
  readonly links: Links
  readonly handlers: Handlers
}

/** What the application has given up during a drain. `stopped`: the names of handlers in threads. */
export function abandonedWork(readers: readonly MessageReader[], stopped: readonly string[]): string[] {
  return [
    ...phrase('messages were left unread in', readers.map(describeReader)),
    ...phrase('stop() has cut off handlers in threads of', stopped.map(quote)),
  ]
}

/** The messages and events that a shutdown discards at once, before it waits for the published ones. */
export function abandonedMessages({ links, handlers }: Components): string[] {
  return [
    ...phrase('messages that were waiting for handlers of', links.receiver.inbox.behindTopics.map(quote)),
    ...phrase('calls of handlers in threads of', handlers.namesWithMessages.map(quote)),
    ...(links.memory.backlog.bytes > 0 ? ['broadcasts of Socket.IO'] : []),
  ]
}

/** The published messages that a shutdown would discard now. */
export function unsentMessages({ links }: Components): string[] {
  const queues = links.sender.peers.filter(({ mayReceive, ledger }) => mayReceive && ledger.hasQueuedMessages)
  const names = queues.map(({ name }) => quote(name))
  return phrase('messages that were queued for', names)
}

export function describeRunningLoops(readers: readonly MessageReader[]): string {
  const [loops] = phrase('loops over', readers.map(describeReader))
  if (loops === undefined) return ''
  return `A job is still running in ${loops}. To wait for it, abort the iterator's signal in until and await the loop there, or use subscribe()`
}

export function describeLateTasks(names: readonly string[]): string {
  if (names.length === 0) return ''
  const calls = listOf(names.map((name) => `lead(${quote(name)})`))
  return `${calls} did not end in time. Check that the work stops at its signal, and that the store responds`
}

export function describeReader({ topic }: MessageReader): string {
  return topic === undefined ? 'events()' : `messages(${quote(topic)})`
}

/** Returns no phrase for no names. */
export function phrase(kind: string, names: readonly string[]): string[] {
  return names.length === 0 ? [] : [`${kind} ${listOf([...new Set(names)])}`]
}

function listOf(names: readonly string[]): string {
  const more = names.length > MAX_NAMES ? ` and ${names.length - MAX_NAMES} more` : ''
  return names.slice(0, MAX_NAMES).join(', ') + more
}

export function quote(name: string): string {
  return printable(
    JSON.stringify(name.length > MAX_NAME_CHARS ? `${name.slice(0, MAX_NAME_CHARS)}...` : name),
  )
}
