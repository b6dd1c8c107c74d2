/** The work that a process does in one turn, the same for objects and for their alternatives. */
import { eventually } from '../../test/support/eventually.ts'

/** A state of 100 bytes as JSON. */
export const STATE = {
  count: 0,
  owner: 'a buyer in Oslo',
  currency: 'EUR',
  tags: ['new', 'eu'],
  isFrozen: false,
  tier: 1,
}
export const PATIENT = { timeout: 120_000 }

const ALARMS_IN_FLIGHT = 64
/** No alarm is due before it is set, also if the machine is too slow for the plan. */
const MIN_ALARM_DELAY_MS = 200

export interface Load {
  inFlight: number
  /** The calls cycle through so many keys, which begin with the number `firstKey`. */
  keys: number
  firstKey?: number
  /** It ends at the first of these limits. */
  maxCalls?: number
  maxMs?: number
}

export const keyOf = (index: number): string => `user ${index}`

/** Returns the number of calls. */
export async function runLoad(load: Load, call: (key: string) => unknown): Promise<number> {
  const { inFlight, keys, firstKey = 0, maxCalls = Number.POSITIVE_INFINITY, maxMs } = load
  const endsAt = performance.now() + (maxMs ?? 0)
  let calls = 0
  const callInTurn = async (): Promise<void> => {
    while (calls < maxCalls && (maxMs === undefined || performance.now() < endsAt))
      await call(keyOf(firstKey + (calls++ % keys)))
  }
  await Promise.all(Array.from({ length: inFlight }, callInTurn))
  return calls
}

export interface AlarmPlan {
  count: number
  /** The first is due after this time, and the others follow evenly within `spreadMs`. */
  delayMs: number
  spreadMs: number
}

export class AlarmLoad {
  #latenessMs: number[] = []
  #usedKeys = 0

  onDue(dueAt: number): void {
    this.#latenessMs.push(Date.now() - dueAt)
  }

  /** Sets each alarm on a new key, and returns how late they have run. */
  async run(
    { count, delayMs, spreadMs }: AlarmPlan,
    set: (key: string, dueAt: number) => unknown,
  ): Promise<number[]> {
    const load = { inFlight: ALARMS_IN_FLIGHT, keys: count, firstKey: this.#usedKeys, maxCalls: count }
    const firstAt = Date.now() + delayMs
    let index = 0
    this.#usedKeys += count
    this.#latenessMs = []
    await runLoad(load, (key) =>
      set(key, Math.max(firstAt + Math.round((spreadMs * index++) / count), Date.now() + MIN_ALARM_DELAY_MS)),
    )
    await eventually('all alarms have run', () => this.#latenessMs.length >= count, {
      within: PATIENT.timeout,
    })
    return this.#latenessMs
  }
}
