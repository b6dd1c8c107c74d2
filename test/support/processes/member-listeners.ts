/** Listeners that a test or benchmark adds to a member in its own process. */
import { writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from 'folkmoot'
import { block } from './busy-thread.ts'

/** The number of events that wait for a listener that does not read. */
const MAX_UNREAD_EVENTS = 1_000
/** If no event comes within this time, none is left. */
const NO_MORE_MS = 1_000

/** Prints each event in the format of Serf's log, so that all kinds are timed in the same way. */
export function printEvents(member: Cluster): void {
  const kinds = [
    ['member-join', 'EventMemberJoin'],
    ['member-update', 'EventMemberUpdate'],
    ['member-failed', 'EventMemberFailed'],
  ] as const
  for (const [type, kind] of kinds) {
    member.on(type, ({ members }) => {
      for (const { name } of members) print(kind, name)
    })
  }
  member.on('user-event', ({ name }) => print('user-event', name))
}

/** Writes synchronously, since the time of the line is measured. */
function print(kind: string, name: string): void {
  try {
    writeSync(1, `${kind}: ${name}\n`)
  } catch {
    // The reader is gone.
    process.exit()
  }
}

/**
 * Begins to read events, and stops after the first. The function that it returns continues to read,
 * and returns the number of dropped events.
 */
export function stopReading(member: Cluster): () => Promise<number> {
  const iterator = member.events({ buffer: MAX_UNREAD_EVENTS, policy: 'drop-oldest', initial: 'none' })
  void iterator.next()
  return async () => {
    try {
      for (let read = 0; read <= MAX_UNREAD_EVENTS; read++) {
        const next = await Promise.race([iterator.next(), sleep(NO_MORE_MS, undefined)])
        if (next?.value === undefined) break
        const count = Reflect.get(Object(next.value), 'count')
        if (typeof count === 'number') return count
      }
      return 0
    } finally {
      await iterator.return?.()
    }
  }
}

/** Keeps the status of each member as the events show it, and blocks the thread for each event. */
export class SlowListener {
  delayMs = 0
  received = 0
  readonly statuses = new Map<string, string>()

  constructor(member: Cluster) {
    void this.#listen(member)
  }

  async #listen(member: Cluster): Promise<void> {
    const events = member.events({
      types: [
        'members',
        'member-join',
        'member-failed',
        'member-leave',
        'member-update',
        'member-reap',
        'lagged',
      ],
    })
    for await (const event of events) {
      if (!('members' in event)) continue
      if (event.type === 'members' || event.type === 'lagged') this.statuses.clear()
      for (const { name, status } of event.members) this.statuses.set(name, status)
      this.received += 1
      if (event.type !== 'members') block(this.delayMs)
      await sleep(0)
    }
  }
}
