/** Jobs and streams between real processes, and the rules for their logs. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster, RequestFailed } from 'folkmoot'

export const KINDS = ['job', 'stream'] as const
type Kind = (typeof KINDS)[number]

const CALL_TIMEOUT_MS = 120_000
const STEP_MS = 10
/** Each stream has about 700 kB, more than its sender may be ahead. */
const PADDING = '가'.repeat(30_000)
const PART_COUNTS = { job: 1, stream: 8 }

interface Call {
  id: string
  kind: Kind
  /** The response or its parts, without their padding. */
  received: string[]
  failure?: Pick<RequestFailed, 'reason' | 'mayHaveRun' | 'message'>
}

export interface JobLog {
  /** The calls of this process that have ended. */
  calls: Call[]
  /** The calls whose handlers have started in this process. */
  started: string[]
}

function partsOf(kind: Kind, id: string): string[] {
  return Array.from({ length: PART_COUNTS[kind] }, (_, index) => `${id} part ${index}`)
}

export class JobTraffic {
  readonly log: JobLog = { calls: [], started: [] }
  readonly #cluster: Cluster
  readonly #loops: Promise<void>[]
  #isSending = true

  constructor(cluster: Cluster, process: string) {
    this.#cluster = cluster
    const { started } = this.log
    cluster.subscribe(
      'job',
      (message) => {
        started.push(message.text())
        return sleep(STEP_MS, partsOf('job', message.text())[0])
      },
      { concurrency: 1 },
    )
    cluster.subscribe(
      'stream',
      async function* (message) {
        started.push(message.text())
        for (const part of partsOf('stream', message.text())) yield await sleep(STEP_MS, part + PADDING)
      },
      { concurrency: 1 },
    )
    this.#loops = KINDS.map(async (kind) => {
      for (let number = 0; this.#isSending; number++) {
        await this.#call(kind, `${process}: ${kind} ${number}`)
        await sleep(STEP_MS * PART_COUNTS[kind])
      }
    })
  }

  /** Waits for the calls of this process. Its handlers go on serving the others. */
  async stop(): Promise<void> {
    this.#isSending = false
    await Promise.all(this.#loops)
  }

  async #call(kind: Kind, id: string): Promise<void> {
    const call: Call = { id, kind, received: [] }
    const options = { timeout: CALL_TIMEOUT_MS }
    const receive = async () => {
      if (kind === 'job') call.received.push((await this.#cluster.requestAny(kind, id, options)).text())
      else
        for await (const part of await this.#cluster.requestAny(kind, id, { ...options, stream: true }))
          call.received.push(part.text().replace(PADDING, ''))
    }
    await receive().catch(({ reason, mayHaveRun, message }: RequestFailed) => {
      call.failure = { reason, mayHaveRun, message }
    })
    this.log.calls.push(call)
  }
}

export function hasServed(worker: JobLog, caller: JobLog, kind: Kind): boolean {
  return caller.calls.some((call) => call.kind === kind && !call.failure && worker.started.includes(call.id))
}

export function* jobViolations(logs: readonly JobLog[]): Iterable<string> {
  const started = logs.flatMap((log) => log.started)
  for (const { id, kind, received, failure } of logs.flatMap(({ calls }) => calls)) {
    const runs = started.filter((one) => one === id).length
    if (runs > (failure?.mayHaveRun === false ? 0 : 1)) yield `${id} ran ${runs} times`
    const expected = partsOf(kind, id).slice(0, failure && received.length)
    if (received.join() !== expected.join()) yield `${id} received ${received.join().slice(0, 200)}`
    // The hand-over of a share may break a call.
    if (failure && failure.reason !== 'broken') yield `${id} failed: ${failure.message}`
  }
}
