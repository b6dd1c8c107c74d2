/** The stages of a pipeline whose publishers all await `publish()`. They run in real and in virtual time. */
import type { Cluster, Message } from 'folkmoot'

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

export interface Output {
  readonly name: string
  readonly topic: string
}

export interface Pace {
  readonly ms: number
  /** The calls with these numbers take another time. `to` is excluded. */
  readonly except?: { readonly from: number; readonly to: number; readonly ms: number }
}

export interface Splitting {
  readonly parts: number
  /** What each call takes before it publishes. */
  readonly ms: number
  readonly concurrency: number
}

export function pipelineStage(cluster: Cluster) {
  const figures = { consumed: 0, losses: 0, queuedMiB: 0, peakMiB: 0 }
  cluster.on('messages-lost', () => figures.losses++)
  let lock: Promise<void> | undefined
  const publish = ({ name, topic }: Output, payload: Uint8Array): Promise<void> => {
    const room = cluster.publish(topic, payload, { name })
    figures.queuedMiB = Math.max(0, ...cluster.links().map(({ queuedBytes }) => queuedBytes)) / 2 ** 20
    figures.peakMiB = Math.max(figures.peakMiB, figures.queuedMiB)
    return room
  }
  const send = (output: Output, payload: Uint8Array): Promise<void> => {
    lock = lock?.then(() => publish(output, payload))
    return lock ?? publish(output, payload)
  }
  const produce = async (output: Output, count: number, bytes: number): Promise<void> => {
    const payload = new Uint8Array(bytes)
    for (let i = 0; i < count; i++) await send(output, payload)
  }
  const serve = (topic: string, handler: (message: Message) => Promise<void>, concurrency = 1): void =>
    void cluster.subscribe(topic, handler, { concurrency })
  return {
    produce,
    /** From now on, the loops and handlers of this stage publish one at a time. */
    shareLock: (): void => {
      lock = Promise.resolve()
    },
    /** Each message of the topic starts a job that publishes `count` parts. */
    runJobs: (topic: string, output: Output, count: number, bytes: number): void =>
      serve(topic, () => produce(output, count, bytes)),
    forward: (topic: string, output: Output, concurrency = 1): void =>
      serve(topic, ({ payload }) => send(output, payload), concurrency),
    /** Splits each job into parts, and each of those again. Only the last parts count as consumed. */
    split: (topic: string, output: Output, { parts, ms, concurrency }: Splitting): void => {
      const handle = async ({ payload }: Message): Promise<void> => {
        if (ms > 0) await sleep(ms)
        if (payload[0]++ === 2) figures.consumed += 1
        else for (let part = 0; part < parts; part++) await send(output, payload)
      }
      serve(topic, handle, concurrency)
    },
    consume: (topic: string, { ms, except }: Pace): void =>
      serve(topic, async () => {
        const { consumed } = figures
        await sleep(except !== undefined && consumed >= except.from && consumed < except.to ? except.ms : ms)
        figures.consumed += 1
      }),
    stop: async (deadline?: number): Promise<string> => {
      const { how } = await cluster.drain({ deadline })
      await cluster.shutdown()
      return how
    },
    figures: () => figures,
  }
}
