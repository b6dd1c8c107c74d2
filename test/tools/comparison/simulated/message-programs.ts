/** Ordinary programs that publish messages. Each awaits every `publish()`, as the guide asks. */
import type { Cluster } from 'folkmoot'
import type { Draws } from '../../../support/draws.ts'

const MIB = 2 ** 20
/** These two keep a history at about a second of CPU time. */
const MAX_MESSAGES = 2_000
const MAX_WORK_MS = 400_000
/** All subscriptions are known after this time. */
export const SETTLE_MS = 2_000

export interface Sizes {
  /** How many messages the consumer gets, and the bytes of each. */
  readonly count: number
  readonly bytes: number
  /** The time that the consumer takes for a message. */
  readonly handlerMs: number
  readonly concurrency: number
  /** The producer's time between two messages. */
  readonly gapMs: number
}

export function drawSizes(draws: Draws): Sizes {
  const bytes = draws.magnitude(draws.pick([100, MIB], [16_000, MIB]))
  const handlerMs = draws.magnitude(draws.pick([1, 120_000], [10, 2_000]))
  const concurrency = draws.pick(1, 1, 4, 32)
  const gapMs = Math.round((draws.pick(0, 0, 0.1, 0.5, 1.2) * handlerMs) / concurrency)
  const limits = [
    MAX_MESSAGES,
    draws.magnitude([4 * MIB, 150 * MIB]) / bytes,
    (MAX_WORK_MS * concurrency) / handlerMs,
  ]
  return { count: Math.max(6, Math.round(Math.min(...limits))), bytes, handlerMs, concurrency, gapMs }
}

/** More of these fit into a queue than the consumer can handle during a drain. */
function drawSmallSizes(draws: Draws): Sizes {
  const concurrency = draws.pick(1, 1, 4)
  return {
    count: draws.magnitude([3_000, 12_000]),
    bytes: draws.magnitude([100, 1_000]),
    handlerMs: concurrency * draws.magnitude([1, 30]),
    concurrency,
    gapMs: 0,
  }
}

/** A loop takes one message at a time, and these fit into the buffer of its iterator. */
function drawLoopSizes(draws: Draws): Sizes {
  const handlerMs = draws.magnitude([1, 200])
  return {
    count: draws.magnitude([100, MAX_MESSAGES]),
    bytes: draws.magnitude([100, 10_000]),
    handlerMs,
    concurrency: 1,
    gapMs: Math.round(draws.pick(0, 0, 0.5, 1.2) * handlerMs),
  }
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}

type Handler = (depth: number) => unknown

/** The calls that the programs share. It numbers their messages, and records which were handled. */
export class Work {
  readonly sizes: Sizes
  /** The number of handlers that each message has yet to pass. */
  readonly pending = new Map<number, number>()
  /** The messages of members that had seen the draining member leave, so that they were not sent to it. */
  readonly afterLeave = new Set<number>()
  drainingMember: string | undefined
  sent = 0
  handled = 0
  lastHandledAt = 0
  producers = 0
  isStopped = false
  /** Until this time, the consumer's database does not respond. */
  pausedUntil = 0

  constructor(sizes: Sizes) {
    this.sizes = sizes
  }

  async publish(
    cluster: Cluster,
    topic: string,
    { bytes = this.sizes.bytes, receivers = 1, depth = 0 } = {},
  ): Promise<void> {
    const payload = Buffer.alloc(bytes)
    payload.writeUInt32BE(this.sent)
    payload[4] = depth
    const { drainingMember: name = cluster.localMember().name } = this
    if (name !== cluster.localMember().name && cluster.member(name)?.status !== 'alive')
      this.afterLeave.add(this.sent)
    this.pending.set(this.sent++, receivers)
    await cluster.publish(topic, payload)
  }

  subscribe(cluster: Cluster, topic: string, concurrency: number, handler: Handler): void {
    cluster.subscribe(topic, ({ payload }) => this.#handle(payload, handler), { concurrency })
  }

  /** Starts a `for await` loop. An error ends it, and its other messages stay pending. */
  iterate(cluster: Cluster, topic: string, handler: Handler): void {
    const loop = async (): Promise<void> => {
      for await (const { payload } of cluster.messages(topic)) await this.#handle(payload, handler)
    }
    loop().catch(() => undefined)
  }

  async #handle(payload: Uint8Array, handler: Handler): Promise<void> {
    const id = new DataView(payload.buffer, payload.byteOffset).getUint32(0)
    await handler(payload[4])
    // A duplicate makes the number negative, so the message stays pending.
    const left = (this.pending.get(id) ?? 0) - 1
    if (left === 0) this.pending.delete(id)
    else this.pending.set(id, left)
    this.handled++
    this.lastHandledAt = Date.now()
  }

  async store(): Promise<void> {
    await sleep(this.sizes.handlerMs)
    if (Date.now() < this.pausedUntil) await sleep(this.pausedUntil - Date.now())
  }

  consume(cluster: Cluster, topic: string): void {
    this.subscribe(cluster, topic, this.sizes.concurrency, () => this.store())
  }

  async repeat(count: number, step: () => Promise<unknown>, gapMs = this.sizes.gapMs): Promise<void> {
    for (let i = 0; i < count && !this.isStopped; i++) {
      await step()
      if (gapMs > 0) await sleep(gapMs)
    }
  }

  /** Starts a loop in the background. */
  produce(count: number, step: () => Promise<unknown>, gapMs = this.sizes.gapMs): void {
    this.producers++
    void sleep(SETTLE_MS)
      .then(() => this.repeat(count, step, gapMs))
      .finally(() => this.producers--)
  }
}

export interface MessageProgram {
  /** The sizes of the first history, which are the same with every seed. */
  readonly typical: Sizes
  /** The sizes of the other histories. The default is `drawSizes`. */
  readonly draw?: (draws: Draws) => Sizes
  /** For a program that a drain does not stop: how many messages it has if none is lost. */
  readonly totalMessages?: (sizes: Sizes) => number
  /** The code of each member. The last one is the consumer, and the one before it is the publisher that drains. */
  readonly members: readonly ((cluster: Cluster, work: Work) => void)[]
}

const ROWS: Sizes = { count: 850, bytes: 40_000, handlerMs: 100, concurrency: 1, gapMs: 0 }
/** A job then takes 40 s. */
const PARTS: Sizes = { ...ROWS, count: 1_200, bytes: 128 * 1_024 }
const JOBS = 3
const SMALL = { bytes: 100 }

const partsPerJob = ({ count }: Sizes): number => Math.floor(Math.sqrt(count / 2))

/** Splits each job into parts for the other member, two levels deep. */
const splitter =
  (from: string, to: string) =>
  (cluster: Cluster, work: Work): void =>
    work.subscribe(cluster, from, work.sizes.concurrency, async (depth) => {
      await work.store()
      const parts = depth < 2 ? partsPerJob(work.sizes) : 0
      // If jobs skipped their parts during a drain, a deadlocked cycle would seem to lose nothing.
      for (let part = 0; part < parts; part++) await work.publish(cluster, to, { depth: depth + 1 })
    })

export const PROGRAMS: Readonly<Record<string, MessageProgram>> = {
  pipeline: {
    typical: ROWS,
    members: [
      (cluster, work) => work.produce(work.sizes.count, () => work.publish(cluster, 'raw')),
      (cluster, work) =>
        work.subscribe(cluster, 'raw', work.sizes.concurrency, () => work.publish(cluster, 'rows')),
      (cluster, work) => work.consume(cluster, 'rows'),
    ],
  },
  'long-jobs': {
    typical: PARTS,
    members: [
      (cluster, work) => work.produce(JOBS, () => work.publish(cluster, 'export', SMALL)),
      (cluster, work) =>
        work.subscribe(cluster, 'export', 1, () =>
          work.repeat(work.sizes.count / JOBS, () => work.publish(cluster, 'parts')),
        ),
      (cluster, work) => work.consume(cluster, 'parts'),
    ],
  },
  /** The handler of a request publishes its result in parts to the caller, and then responds. */
  'streamed-response': {
    typical: PARTS,
    members: [
      (cluster, work) => {
        const stream = (): Promise<void> =>
          work.repeat(work.sizes.count / JOBS, () => work.publish(cluster, 'parts'))
        cluster.subscribe('download', stream, { concurrency: 1 })
      },
      (cluster, work) => {
        work.consume(cluster, 'parts')
        // A request that fails shows as parts that are never handled.
        const download = async (): Promise<unknown> => {
          const [server] = await cluster.subscribers('download')
          return await cluster.request(server.name, 'download', '', { timeout: 3_600_000 })
        }
        work.produce(1, () => Promise.allSettled(Array.from({ length: JOBS }, download)))
      },
    ],
  },
  'fan-out': {
    typical: ROWS,
    members: [
      (cluster, work) => work.subscribe(cluster, 'news', 1, () => undefined),
      (cluster, work) =>
        work.subscribe(cluster, 'news', work.sizes.concurrency, () => sleep(work.sizes.handlerMs / 3)),
      (cluster, work) =>
        work.produce(work.sizes.count, () => work.publish(cluster, 'news', { receivers: 3 })),
      (cluster, work) => work.consume(cluster, 'news'),
    ],
  },
  cycle: {
    typical: { count: 400, bytes: 64 * 1_024, handlerMs: 1, concurrency: 4, gapMs: 0 },
    totalMessages: (sizes) => 2 * (1 + partsPerJob(sizes) + partsPerJob(sizes) ** 2),
    members: [
      (cluster, work) =>
        work.produce(1, () => Promise.all(['left', 'right'].map((topic) => work.publish(cluster, topic)))),
      splitter('left', 'right'),
      splitter('right', 'left'),
    ],
  },
  /** A member publishes on a fast topic, while it also receives and sends reports that take long. */
  'slow-beside-fast': {
    typical: ROWS,
    members: [
      (cluster, work) => work.produce(JOBS, () => work.publish(cluster, 'report', SMALL)),
      (cluster, work) => {
        const { count, handlerMs, concurrency } = work.sizes
        const reportMs = (count * handlerMs) / concurrency / 2
        work.subscribe(cluster, 'report', 1, async () => {
          await work.repeat(20, () => sleep(reportMs / 20), 0)
          await work.publish(cluster, 'archive')
        })
        work.produce(count, () => work.publish(cluster, 'rows'))
      },
      (cluster, work) => {
        // Only the last report waits. For a further one, chance would decide whether it leaves its sender.
        work.subscribe(cluster, 'archive', JOBS - 1, () => sleep(40_000))
        work.consume(cluster, 'rows')
      },
    ],
  },
  /** A script publishes thousands of small jobs to a worker. */
  'small-messages': {
    typical: { count: 9_000, bytes: 200, handlerMs: 20, concurrency: 1, gapMs: 0 },
    draw: drawSmallSizes,
    members: [
      (cluster, work) => work.produce(work.sizes.count, () => work.publish(cluster, 'jobs')),
      (cluster, work) => work.consume(cluster, 'jobs'),
    ],
  },
  /** One loop forwards messages, and another stores them. */
  'for-await': {
    typical: { count: 500, bytes: 200, handlerMs: 20, concurrency: 1, gapMs: 0 },
    draw: drawLoopSizes,
    members: [
      (cluster, work) => work.produce(work.sizes.count, () => work.publish(cluster, 'raw')),
      (cluster, work) =>
        work.iterate(cluster, 'raw', async () => {
          await sleep(work.sizes.handlerMs)
          await work.publish(cluster, 'rows')
        }),
      (cluster, work) => work.iterate(cluster, 'rows', () => work.store()),
    ],
  },
}
