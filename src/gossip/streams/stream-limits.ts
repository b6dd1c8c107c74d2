/**
 * Which stream is closed when peers open too many. A new stream is always accepted, and an
 * older one is closed for it. Otherwise one source with thousands of silent connections would
 * keep all others out.
 *
 * If the source of the new stream has too many, one of its own streams is closed. The first choice
 * is a finished stream, then the oldest one without any data, then the oldest with an incomplete
 * message, then the oldest of all. Real peers write at once and need a few milliseconds.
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
  ended: 'none' | 'ours' | 'theirs'
  isOver: boolean
}

export const STILL_OPEN: Readonly<StreamEnds> = { ended: 'none', isOver: false }

/** Notes that one side has ended. */
export function ended(stream: StreamEnds, side: 'ours' | 'theirs'): void {
  if (stream.ended === 'none') stream.ended = side
  else if (stream.ended !== side) stream.isOver = true
}

/**
 * Most open streams from peers. At most 128 push/pulls run at once; the others belong to peers
 * that are slow to close.
 */
export const MAX_INBOUND_STREAMS = 512
/**
 * Most open streams from one address. Many members can share one, so it is as many as
 * push/pulls may run.
 */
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
