/** Handlers for tests of `cluster.handle()`: some work, and some fail. */
import { appendFileSync } from 'node:fs'
import { isMainThread, threadId } from 'node:worker_threads'
import type { HandledEvent } from 'folkmoot'

const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes)

/** Returns its input, and whether it runs on the main thread. */
export default function echo(event: HandledEvent): string {
  return `${event.type} ${event.name} ${text(event.payload)} ${isMainThread ? 'main' : 'thread'}`
}

export function hang({ payload }: HandledEvent): string {
  while (text(payload) !== 'go on') {
    // Only the end of its thread ends this loop.
  }
  return `thread ${threadId}`
}

/** Never resolves, without keeping the thread busy. */
export function sleep(): Promise<string> {
  return new Promise(() => setInterval(() => undefined, 1_000))
}

export function fail(): never {
  throw Object.assign(new RangeError('the handler is broken'), { code: 'BROKEN' })
}

export function exit(): void {
  process.exit(3)
}

/** Leaves a timer that throws after the handler has returned. */
export function leaveBehind(): string {
  setTimeout(() => {
    throw new Error('left behind')
  }, 10)
  return 'fine'
}

export function large(): Uint8Array {
  return new Uint8Array(5_000)
}

export function bigint(): bigint {
  return 7n
}

/** Returns no response. */
export function quiet(): void {}

/** Returns the times of its start and end, and its thread. */
export async function together({ payload }: HandledEvent): Promise<string> {
  const startedAt = Date.now()
  await new Promise((resolve) => setTimeout(resolve, Number(text(payload))))
  return `${startedAt} ${Date.now()} ${threadId}`
}

/** Waits for 200 ms, and then appends a line to the file that the payload names. */
export async function record({ payload }: HandledEvent): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, 200))
  appendFileSync(text(payload), 'done\n')
}
