/** Decides whether the load on the machine can explain the failures of a workload that fits. */

/** How one build has played a workload. */
export interface Outcome {
  readonly sent: number
  /** The correct responses that arrived within the timeout. */
  readonly answered: number
  /** The latency of the slowest response. */
  readonly slowestMs: number
  /** The longest that its responder and its caller together waited for a core, within one timeout. */
  readonly starvedMs: number
}

/**
 * `met`: the build answered every request. `lost`: it did not, and a release did. `too hard`: no
 * release did either. `starved`: a release did, but the build's wait for a core can explain its failures.
 */
export type Verdict = 'met' | 'lost' | 'too hard' | 'starved'

/** Two runs of the same build differ by this share of the timeout, also on an idle machine. */
const NOISE_SHARE = 0.1
/** Two runs that wait equally long for a core differ in latency by less than this factor. */
const LOAD_MARGIN = 4

const isWhole = ({ sent, answered }: Outcome) => sent > 0 && answered === sent

export function verdictOf(build: Outcome, releases: readonly Outcome[], timeoutMs: number): Verdict {
  if (isWhole(build)) return 'met'
  const latencies = releases.filter(isWhole).map((release) => latencyInPlaceOf(build, release))
  if (latencies.length === 0) return 'too hard'
  return Math.min(...latencies) < (1 - NOISE_SHARE) * timeoutMs ? 'lost' : 'starved'
}

/**
 * The worst latency that the release could have had with the build's wait for a core. On a very
 * busy machine the sum is far too high, since the release's latency includes a wait of its own.
 */
function latencyInPlaceOf(build: Outcome, { slowestMs, starvedMs }: Outcome): number {
  const scaledMs = LOAD_MARGIN * slowestMs * Math.max(1, build.starvedMs / Math.max(1, starvedMs))
  return Math.min(slowestMs + build.starvedMs, scaledMs)
}

export interface CpuWait {
  readonly at: number
  /** The total until then. */
  readonly waitedMs: number
}

/** The longest wait within any window. It errs on the high side where samples are sparse. */
export function longestWait(samples: readonly CpuWait[], windowMs: number): number {
  const waits = samples.slice(1).map(({ at }, before) => {
    const end = samples.find((sample) => sample.at >= at + windowMs) ?? samples[samples.length - 1]
    return end.waitedMs - samples[before].waitedMs
  })
  return Math.max(0, ...waits)
}
