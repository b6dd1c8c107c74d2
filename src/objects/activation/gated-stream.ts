/** A stream of an object. It keeps the object open, and each of its parts passes the gate. */
import { onAbort } from '../../util/abort-signals.ts'
import { DONE, openSource, type Source } from '../../util/async-iterable.ts'
import { throwInStream } from '../errors.ts'
import { detachData, type OutputGate, snapshotOf } from './output-gate.ts'

export interface StreamPorts {
  readonly gate: OutputGate
  /** Aborts when the caller no longer reads. */
  readonly signal: AbortSignal
  unpin(): void
  /** Resolves when what the stream has changed belongs to the state. Undefined if the state is not tracked. */
  readonly acceptChanges: (() => Promise<void>) | undefined
}

export class GatedStream implements Source {
  readonly #source: Source
  readonly #ports: StreamPorts
  /** Undefined after its end. */
  #listeners: (() => void)[] | undefined
  #endRead: ((read: IteratorResult<unknown>) => void) | undefined

  constructor(iterable: AsyncIterable<unknown>, ports: StreamPorts) {
    this.#source = openSource(iterable)
    this.#ports = ports
    this.#listeners = [onAbort(ports.signal, () => this.#end()), ports.gate.onBreak(() => this.#cut())]
  }

  next(): Promise<IteratorResult<unknown>> {
    const read = this.#read()
    return this.#ports.acceptChanges === undefined ? read : read.catch(throwInStream)
  }

  async #read(): Promise<IteratorResult<unknown>> {
    const { gate, acceptChanges } = this.#ports
    gate.assertOpen()
    let read: IteratorResult<unknown>
    try {
      read = await new Promise<IteratorResult<unknown>>((resolve, reject) => {
        this.#endRead = resolve
        this.#source.next().then(resolve, reject)
      })
      if (acceptChanges !== undefined && !read.done) read = { done: false, value: snapshotOf(read.value) }
    } catch (error) {
      detachData(error)
      throw error
    } finally {
      if (acceptChanges !== undefined && !gate.isBroken) await acceptChanges()
      const flushed = gate.passPart()
      if (flushed !== undefined) await flushed
    }
    if (read.done) this.#end()
    return read
  }

  async return(): Promise<IteratorResult<unknown>> {
    this.#end()
    // The error of a stream that was cut must not wait for a generator that hangs.
    if (this.#ports.gate.isBroken) release(this.#source)
    else await this.#source.return()
    return DONE
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  /** The pending read then fails at the gate. */
  #cut(): void {
    this.#endRead?.(DONE)
    this.#end()
  }

  /** A generator that is cancelled may never run its `finally`, so the end of the pin does not wait for it. */
  #end(): void {
    const listeners = this.#listeners
    if (listeners === undefined) return
    this.#listeners = undefined
    for (const remove of listeners) remove()
    this.#ports.unpin()
  }
}

export function release(source: Source): void {
  source.return().catch(() => undefined)
}
