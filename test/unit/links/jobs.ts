/** What the tests of jobs and streams share. */
import { MODE } from '../../../src/links/frames/protocol.ts'
import type { JobOptions } from '../../../src/links/sending/sender.ts'
import { MiB } from './scene.ts'
import type { Script } from './scripted.ts'

export const [JOBS, STREAMS] = [`mode #${MODE.job}`, `mode #${MODE.stream}`]
export const SMALL_BUDGET = { memoryLimitBytes: 32 * MiB }

/** The queue of a topic and a filter, with all members as workers. */
export function jobQueueOf({ a, world }: Pick<Script, 'a' | 'world'>, topic = 't', filter = '') {
  const { jobs } = a.links.sender
  const query = {
    isDraining: () => false,
    members: () => world.members,
    drainingMembers: () => undefined,
    explainNoWorker: () => 'none',
  }
  return jobs.find(topic, filter) ?? jobs.create(topic, filter, query)
}

/** Calls `requestAny()` with all members as workers. The state is `pending`, `resolved` or an error's message. */
export function submit(script: Pick<Script, 'a' | 'world'>, options?: JobOptions, payload: unknown = '') {
  const job = { state: 'pending' }
  const ended = script.a.links.sender.requestAny(jobQueueOf(script), payload, options).then(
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
