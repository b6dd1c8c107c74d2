/** Ways to keep the main thread of a member's process from its event loop. */
import { pbkdf2 } from 'node:crypto'
import { read, readSync } from 'node:fs'
import { promisify } from 'node:util'

/**
 * How the main thread is kept busy: by a loop, by a loop beside busy libuv threads, by printing, or
 * by many short turns.
 */
export type Work = 'block' | 'flood' | 'chatter' | 'turns'

const TURN = 20
const LIBUV_THREADS = 4
/** The number of bytes on standard input that end `hang()`. */
export const HUNG_THREADS = LIBUV_THREADS + 1
/** Node.js 24 fails with EINVAL when it flushes more than a million queued writes. */
const MAX_QUEUED_OUTPUT_BYTES = 2 ** 22

/** Blocks this thread. */
export function block(duration: number, meanwhile = (): void => undefined): void {
  for (const endsAt = performance.now() + duration; performance.now() < endsAt; ) meanwhile()
}

/** Gives the four threads of libuv more work than they can do in this time. */
function floodPool(duration: number): void {
  const endsAt = performance.now() + duration
  const more = () => {
    if (performance.now() < endsAt) pbkdf2('password', 'salt', 400_000, 64, 'sha512', more)
  }
  for (let job = 0; job < Math.max(64, duration / 100); job++) more()
}

function chatter(): void {
  if (process.stdout.writableLength < MAX_QUEUED_OUTPUT_BYTES)
    console.log(`much to say at ${performance.now()}`)
}

async function turns(duration: number): Promise<void> {
  for (let done = 0; done < duration; done += TURN) {
    await new Promise((resolve) => setImmediate(resolve))
    block(TURN)
  }
}

/** Resolves when the main thread is free again. */
export async function work(kind: Work, duration: number): Promise<void> {
  if (kind === 'turns') return turns(duration)
  if (kind === 'flood') floodPool(duration)
  block(duration, kind === 'chatter' ? chatter : undefined)
}

/**
 * Blocks the main thread and all threads of libuv, with output queued for a full pipe, until
 * standard input has a byte for each of them. It uses no processor time.
 */
export async function hang(): Promise<void> {
  process.stdout.write('x'.repeat(MAX_QUEUED_OUTPUT_BYTES))
  const pool = Array.from({ length: LIBUV_THREADS }, () => promisify(read)(0, Buffer.alloc(1), 0, 1, null))
  readSync(0, Buffer.alloc(1))
  await Promise.all(pool)
}
