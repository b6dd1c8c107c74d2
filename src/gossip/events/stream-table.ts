/** The streams of all sender processes that this member knows, this process included. */
import { isEqualRange } from '../../util/bytes.ts'
import { SenderStream } from './sender-stream.ts'

/** Beyond this, the least recently active stream is evicted. */
export const MAX_STREAMS = 4_096

export class StreamTable {
  /** By process number, which two senders can share. */
  readonly #byProcess = new Map<number, SenderStream[]>()
  readonly all = new Set<SenderStream>()
  /** A cache of the last lookup: most events arrive in bursts from one sender. */
  #found: SenderStream | undefined

  find(bytes: Uint8Array, start: number, end: number, processNumber: number): SenderStream | undefined {
    const last = this.#found
    if (last?.processNumber === processNumber && hasName(last, bytes, start, end)) return last
    this.#found = this.#byProcess.get(processNumber)?.find((stream) => hasName(stream, bytes, start, end))
    return this.#found
  }

  add(source: Uint8Array, processNumber: number): SenderStream {
    const stream = new SenderStream(source, processNumber)
    this.#byProcess.set(processNumber, [...(this.#byProcess.get(processNumber) ?? []), stream])
    this.all.add(stream)
    return stream
  }

  remove(stream: SenderStream): void {
    this.#found = undefined
    this.all.delete(stream)
    const others = this.#byProcess.get(stream.processNumber)?.filter((one) => one !== stream) ?? []
    if (others.length === 0) this.#byProcess.delete(stream.processNumber)
    else this.#byProcess.set(stream.processNumber, others)
  }
}

function hasName({ source }: SenderStream, bytes: Uint8Array, start: number, end: number): boolean {
  return isEqualRange(source, 0, source.length, bytes, start, end)
}
