/** The sequences of all sender processes that this member knows, this process included. */
import { isEqualRange } from '../../util/bytes.ts'
import { SenderSequence } from './sender-sequence.ts'

/** Beyond this, the least recently active sequence is evicted. */
export const MAX_SEQUENCES = 4_096

export class SequenceTable {
  /** By process number, which two senders can share. */
  readonly #byProcess = new Map<number, SenderSequence[]>()
  readonly all = new Set<SenderSequence>()
  /** A cache of the last lookup: most events arrive in bursts from one sender. */
  #found: SenderSequence | undefined

  find(bytes: Uint8Array, start: number, end: number, processNumber: number): SenderSequence | undefined {
    const last = this.#found
    if (last?.processNumber === processNumber && hasName(last, bytes, start, end)) return last
    this.#found = this.#byProcess.get(processNumber)?.find((sequence) => hasName(sequence, bytes, start, end))
    return this.#found
  }

  add(source: Uint8Array, processNumber: number): SenderSequence {
    const sequence = new SenderSequence(source, processNumber)
    this.#byProcess.set(processNumber, [...(this.#byProcess.get(processNumber) ?? []), sequence])
    this.all.add(sequence)
    return sequence
  }

  remove(sequence: SenderSequence): void {
    this.#found = undefined
    this.all.delete(sequence)
    const others = this.#byProcess.get(sequence.processNumber)?.filter((one) => one !== sequence) ?? []
    if (others.length === 0) this.#byProcess.delete(sequence.processNumber)
    else this.#byProcess.set(sequence.processNumber, others)
  }
}

function hasName({ source }: SenderSequence, bytes: Uint8Array, start: number, end: number): boolean {
  return isEqualRange(source, 0, source.length, bytes, start, end)
}
