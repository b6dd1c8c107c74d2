/**
 * Chooses which stream to evict when peers open too many. A new stream is always accepted at the
 * expense of an older one, or one source with thousands of idle connections could lock all others
 * out.
 *
 * If the new stream's source has too many, one of its own is closed. A finished stream goes first,
 * then the oldest without any data, then the oldest with an incomplete message, then the oldest of
 * all. Real peers write within two round trips and need only a few milliseconds.
 */
import type { MetricName } from '../../util/metric-names.ts'

/** A stream that a peer has opened. */
export interface InboundStream {
  readonly ip: string
  /** Number of received bytes. */
  readonly received: number
  /** Its message is complete. */
  readonly isSettled: boolean
  /** Both sides have ended. */
  isOver: boolean
}

/** Which sides of a stream have ended. */
export interface StreamEnds {
  /** The first side that ended. */
  recordEnd: 'none' | 'ours' | 'theirs'
  isOver: boolean
}

export const STILL_OPEN: Readonly<StreamEnds> = { recordEnd: 'none', isOver: false }

/** Records that one side has ended. */
export function recordEnd(stream: StreamEnds, side: 'ours' | 'theirs'): void {
  if (stream.recordEnd === 'none') stream.recordEnd = side
  else if (stream.recordEnd !== side) stream.isOver = true
}

/**
 * At most 128 push/pulls run concurrently; the other streams belong to peers that are slow to
 * close.
 */
export const MAX_INBOUND_STREAMS = 512
/** Many members can share an address, so this equals the limit for concurrent push/pulls. */
export const MAX_STREAMS_PER_SOURCE = 128

/**
 * The stream to close before a new one from `ip` is added, and the counter for it. `streams` are
 * ordered by age, oldest first.
 */
export function streamToClose<Stream extends InboundStream>(
  streams: Iterable<Stream>,
  ip: string,
): { stream: Stream; counter: MetricName } | undefined {
  const all = [...streams]
  const ofSource = all.filter((stream) => stream.ip === ip)
  if (ofSource.length >= MAX_STREAMS_PER_SOURCE)
    return chosen(leastValuable(ofSource), 'drop.stream-source-full')
  if (all.length >= MAX_INBOUND_STREAMS) return chosen(leastValuable(all), 'drop.stream-full')
  return undefined
}

function chosen<Stream extends InboundStream>(
  stream: Stream,
  counter: MetricName,
): { stream: Stream; counter: MetricName } {
  return { stream, counter: stream.isOver ? 'streams.over' : counter }
}

function leastValuable<Stream extends InboundStream>(streams: readonly Stream[]): Stream {
  const over = streams.find(({ isOver }) => isOver)
  const silent = streams.find(({ received, isSettled }) => received === 0 && !isSettled)
  return over ?? silent ?? streams.find(({ isSettled }) => !isSettled) ?? streams[0]
}
