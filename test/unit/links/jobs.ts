/** What the tests of jobs and streams share. */
import { MODE } from '../../../src/links/frames/protocol.ts'
import type { JobOptions } from '../../../src/links/sending/sender.ts'
import { MiB } from './scene.ts'
import type { Script } from './scripted.ts'

export const [JOBS, STREAMS] = [`mode #${MODE.job}`, `mode #${MODE.stream}`]
export const SMALL_BUDGET = { memoryLimitBytes: 32 * MiB }

/** Calls `requestAny()` with all members as workers. The state is `pending`, `resolved` or an error's message. */
export function submit(
  { a, world }: Pick<Script, 'a' | 'world'>,
  options?: JobOptions,
  payload: unknown = '',
) {
  const { sender } = a.links
  const query = {
    isDraining: () => false,
    members: () => world.members,
    drainingMembers: () => undefined,
    explainNoWorker: () => 'none',
  }
  const job = { state: 'pending' }
  const ended = sender
    .requestAny(sender.jobs.find('t', '') ?? sender.jobs.create('t', '', query), payload, options)
    .then(
      () => Object.assign(job, { state: 'resolved' }),
      ({ message }) => Object.assign(job, { state: message }),
    )
  return Object.assign(job, { ended })
}

export function endless(bytes: number) {
  const seen = { open: 0 }
  async function* handler() {
    seen.open++
    try {
      for (;;) yield new Uint8Array(bytes)
    } finally {
      seen.open--
    }
  }
  return { seen, handler }
}
