/** Load generators. An open loop does not slow down when its receiver does, like independent users. */
import { setTimeout as sleep } from 'node:timers/promises'

/** A sender that has fallen behind still reads its responses. */
const MAX_SENDS_PER_TURN = 500

/** Calls `send` at a fixed rate for as long as `goesOn` returns true. */
export async function openLoop(perSecond: number, goesOn: () => boolean, send: () => void): Promise<void> {
  const startedAt = performance.now()
  for (let sent = 0; goesOn(); await sleep(1)) {
    const due = Math.min(sent + MAX_SENDS_PER_TURN, ((performance.now() - startedAt) * perSecond) / 1_000)
    for (; sent < due; sent++) send()
  }
}

/** Keeps `inFlight` calls running for as long as `goesOn` returns true. */
export async function closedLoop(
  inFlight: number,
  goesOn: () => boolean,
  call: () => Promise<unknown>,
): Promise<void> {
  const loop = async () => {
    while (goesOn()) await call()
  }
  await Promise.all(Array.from({ length: inFlight }, loop))
}

/** A condition that holds for this time from now. */
export function during(durationMs: number): () => boolean {
  const endsAt = performance.now() + durationMs
  return () => performance.now() < endsAt
}
