/** The stream of `/v1/events`: a snapshot, and then each event. A position is the number of an event. */
import type { ClusterView } from './cluster-view.ts'
import type { StreamSource, StreamStep } from './event-streams.ts'

/** Milliseconds for which a snapshot is reused. Later changes follow as events. */
const SNAPSHOT_TTL_MS = 1_000

export class LogSource implements StreamSource<number> {
  readonly #view: ClusterView
  #snapshot: { readonly seq: number; readonly at: number; readonly bytes: Buffer } | undefined

  constructor(view: ClusterView) {
    this.#view = view
  }

  after(position: number | undefined): StreamStep<number> | undefined {
    const { log } = this.#view
    const text = position === undefined ? undefined : log.textAfter(position)
    if (text === '') return undefined
    return { position: log.last, chunks: text === undefined ? this.#fromSnapshot() : [Buffer.from(text)] }
  }

  release(): void {
    this.#snapshot = undefined
  }

  #fromSnapshot(): Buffer[] {
    const now = Date.now()
    const { log } = this.#view
    const recent = this.#snapshot
    const since = recent && now - recent.at <= SNAPSHOT_TTL_MS ? log.textAfter(recent.seq) : undefined
    if (recent && since !== undefined) return [recent.bytes, Buffer.from(since)]
    const bytes = Buffer.from(log.message(log.last, this.#view.snapshot(now), 'snapshot'))
    this.#snapshot = { seq: log.last, at: now, bytes }
    return [bytes]
  }
}
