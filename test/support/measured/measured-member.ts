/**
 * The common interface of all measured members. Each has its own process, whose processor time and
 * memory are read from outside.
 */
import { setTimeout as sleep } from 'node:timers/promises'

export interface MeasuredMember {
  readonly kind: 'Folkmoot' | 'serf agent' | 'Serf library'
  readonly name: string
  readonly ip: string
  readonly port: number
  readonly pid: number
  /** Resolves when the member reports that it has joined. */
  join(address: string): Promise<void>
  /** The number of members that the application lists. */
  members(): Promise<number>
  /** The number of user events that the listener of the application has received. */
  received(): Promise<number>
  stop(): Promise<void>
}

/** A member in a program, which can send user events itself. */
export interface EmbeddedMember extends MeasuredMember {
  /** Sends this number of events, one after another. */
  send(events: number): Promise<void>
}

/** Repeats the question until the number has not changed for half a second, and returns it. */
export async function waitUntilSteady(ask: () => Promise<number>): Promise<number> {
  const STILL = 5
  let last = await ask()
  for (let still = 0; still < STILL; ) {
    await sleep(100)
    const now = await ask()
    still = now === last ? still + 1 : 0
    last = now
  }
  return last
}
