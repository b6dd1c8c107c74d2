/** The streams of all sender processes that this member knows, this process included. */
import { isEqualRange } from '../../util/bytes.ts'
import { EventSeries } from './event-series.ts'

/** Beyond it, the stream that has been silent for longest is forgotten. */
export const MAX_SERIES = 4_096

export class SeriesTable {
  /** By process number, which two senders can share. */
  readonly #byProcess = new Map<number, EventSeries[]>()
  readonly all = new Set<EventSeries>()
  /** The stream that was found last: most events arrive in bursts of one sender. */
  #found: EventSeries | undefined

  find(bytes: Uint8Array, start: number, end: number, processNumber: number): EventSeries | undefined {
    const last = this.#found
    if (last?.processNumber === processNumber && hasName(last, bytes, start, end)) return last
    this.#found = this.#byProcess.get(processNumber)?.find((series) => hasName(series, bytes, start, end))
    return this.#found
  }

  add(source: Uint8Array, processNumber: number): EventSeries {
    const series = new EventSeries(source, processNumber)
    this.#byProcess.set(processNumber, [...(this.#byProcess.get(processNumber) ?? []), series])
    this.all.add(series)
    return series
  }

  remove(series: EventSeries): void {
    this.#found = undefined
    this.all.delete(series)
    const others = this.#byProcess.get(series.processNumber)?.filter((one) => one !== series) ?? []
    if (others.length === 0) this.#byProcess.delete(series.processNumber)
    else this.#byProcess.set(series.processNumber, others)
  }
}

function hasName({ source }: EventSeries, bytes: Uint8Array, start: number, end: number): boolean {
  return isEqualRange(source, 0, source.length, bytes, start, end)
}
