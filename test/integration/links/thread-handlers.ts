/** Handlers for the tests of `cluster.handle('message', …)`. */

import { appendFileSync, existsSync } from 'node:fs'
import { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { isMainThread } from 'node:worker_threads'
import type { HandledEvent, HandledMessage } from 'folkmoot'

export function describe({ payload, ...fields }: HandledMessage): string {
  const text = Buffer.from(payload).toString()
  return JSON.stringify({ ...fields, text, bufferBytes: payload.buffer.byteLength, isMainThread })
}

/** Returns the value that the payload has as JSON. */
export function parse({ payload }: HandledEvent | HandledMessage): unknown {
  return JSON.parse(Buffer.from(payload).toString())
}

export function headersOf({ headers }: HandledMessage): object {
  return { headers, at: new Date(0) }
}

export function map(): object {
  return { byName: new Map() }
}

export function fail(): never {
  throw new RangeError('the handler is broken')
}

export function stream({ payload }: HandledMessage): unknown {
  async function* generate() {}
  class Rows {
    async *[Symbol.asyncIterator]() {}
  }
  if (payload[0] === 7) throw new Error('its own error')
  if (payload[0] === 8) return (function* () {})()
  if (payload[0] === 9) throw { status: 404 }
  // A refused connection to a host with two addresses has such an error.
  if (payload[0] === 10) throw new AggregateError([])
  if (payload[0] === 11)
    AbortSignal.abort(new DOMException('the query took too long', 'TimeoutError')).throwIfAborted()
  if (payload[0] === 12) structuredClone(generate)
  if (payload[0] === 13) throw 'text'
  return [
    generate(),
    Readable.from(['x']),
    new Readable(),
    new ReadableStream(),
    'data',
    new Rows(),
    { _readableState: 1 },
  ][payload[0]]
}

export function hang(): Promise<never> {
  return new Promise(() => setInterval(() => undefined, 1_000))
}

/** Appends a line to a file, as soon as the file `gate` exists. */
export async function append({ payload }: HandledEvent | HandledMessage): Promise<void> {
  const [file, gate, line] = JSON.parse(Buffer.from(payload).toString())
  while (!existsSync(gate)) await sleep(10)
  appendFileSync(file, `${line}\n`)
}

export function throwSubject({ subject }: HandledMessage): never {
  throw new Error(subject)
}

export async function streamLater(message: HandledMessage): Promise<unknown> {
  await sleep(1)
  return stream(message)
}
