/** The figures in which this build may be worse than the previous release, each up to its own limit. */
import type { AcceptedDifference } from './rule.ts'

const CYCLES = /^messages\/cycle\//
const UNDRAINED_CYCLES = /^messages\/cycle\/(calm|pause|restart)$/
const DRAINED_CYCLES = /^messages\/cycle\/.*drain$/
/** The programs in which a handler waits in `publish()`. */
const STAGES = /^messages\/(pipeline|long-jobs|streamed-response|slow-beside-fast|cycle)\//
const DRAINED_STAGES = /^messages\/(pipeline|long-jobs|streamed-response|slow-beside-fast)\/.*drain$/
const DRAINED_CONSUMERS =
  /^messages\/(pipeline|long-jobs|streamed-response|slow-beside-fast)\/.*consumer-drain$/

/** The limit of a queue doubles up to 24 MiB. */
const MAX_QUEUE_MIB = { factor: 1, margin: 24 }
/** The five doublings of that limit take 4 s each, and a long cycle can stand still again and again. */
const ALL_STANDSTILLS = { factor: 2, margin: 20 }
/** The default deadline of a drain, and its leave. */
const WHOLE_DRAIN = { factor: 1, margin: 23 }
/** A cycle that is cut off also loses the parts that it has yet to publish. */
const CUT_OFF = { factor: 1.25, margin: 650, keepsZero: false }

const ONE_RULE = 'One rule for a queue that stands still serves all programs, and no process detects cycles.'
const LONGER_QUEUE = `A subscriber that has taken nothing for over 4 s has a longer queue to drain. ${ONE_RULE}`
const SLOWER_CYCLE = `A cycle stands still for 4 s before each doubling. ${ONE_RULE}`
const OVERSIZED_CYCLE = `A queue grows to 24 MiB instead of 48. Both ends report what a larger cycle drops. ${ONE_RULE}`
const CUT_OFF_CYCLE = `A drain can reach its deadline before a slower cycle has finished, and then says so. ${ONE_RULE}`

export const ACCEPTED_DIFFERENCES: readonly AcceptedDifference[] = [
  {
    rows: STAGES,
    figure: 'MiB queued for a slow consumer',
    limit: MAX_QUEUE_MIB,
    measured: 'long-jobs/pause-drain with a pause of 18 s: 16 / 1.1 MiB',
    reason: `A subscriber that takes nothing for 4 s cannot be told from a cycle. ${ONE_RULE}`,
  },
  {
    rows: DRAINED_STAGES,
    figure: 'seconds to drain to a slow consumer',
    limit: { factor: 1.25, margin: 6 },
    measured: 'streamed-response/pause-consumer-drain with a pause of 30 s: 15 / 8.4 s, for 2.6 / 1.1 MiB',
    reason: LONGER_QUEUE,
  },
  {
    rows: DRAINED_CONSUMERS,
    figure: 'messages lost with a slow consumer',
    limit: { factor: 2.5, margin: 1 },
    measured: 'slow-beside-fast/consumer-drain with handlers of 6 s: 44 / 22, and both drains say "deadline"',
    reason: LONGER_QUEUE,
  },
  {
    rows: CYCLES,
    figure: 'peak queue in MiB',
    limit: { factor: 1.5, margin: 12 },
    measured: 'cycle/pause-consumer-drain: 12 / 1.4 MiB',
    reason: `A doubling can give a cycle more room than it needs. ${ONE_RULE}`,
  },
  {
    rows: CYCLES,
    figure: 'seconds to finish',
    limit: ALL_STANDSTILLS,
    measured: 'cycle/calm: 16 / 2.7 s, and cycle/pause with handlers of 0.9 s: 198 / 112 s',
    reason: SLOWER_CYCLE,
  },
  ...['lost messages', 'messages lost with a slow consumer'].map((figure) => ({
    rows: UNDRAINED_CYCLES,
    figure,
    limit: { factor: 1.25, margin: 160, keepsZero: false },
    measured: 'a cycle of 546 messages that does not fit in its queues: 158 / 0',
    reason: OVERSIZED_CYCLE,
  })),
  {
    rows: UNDRAINED_CYCLES,
    figure: 'handled messages',
    limit: { factor: 1.5, margin: 0 },
    measured: 'the same cycle: 388 / 546',
    reason: OVERSIZED_CYCLE,
  },
  {
    rows: DRAINED_CYCLES,
    figure: 'seconds to drain',
    limit: WHOLE_DRAIN,
    measured: 'cycle/pause-consumer-drain with messages of 197 kB: 23 / 3.4 s',
    reason: SLOWER_CYCLE,
  },
  {
    rows: DRAINED_CYCLES,
    figure: 'seconds to drain to a slow consumer',
    limit: WHOLE_DRAIN,
    measured: 'cycle/pause-consumer-drain with a pause of 51 s: 13 / 3.4 s',
    reason: SLOWER_CYCLE,
  },
  {
    rows: DRAINED_CYCLES,
    figure: 'unfinished drains',
    limit: { factor: 1, margin: 1 },
    measured: 'cycle/drain with messages of 85 kB: the deadline / done after 15 s',
    reason: CUT_OFF_CYCLE,
  },
  {
    rows: DRAINED_CYCLES,
    figure: 'lost messages',
    limit: CUT_OFF,
    measured: 'cycle/drain with messages of 85 kB: 153 / 0, and of 167 kB: 648 / 34',
    reason: CUT_OFF_CYCLE,
  },
  {
    rows: DRAINED_CYCLES,
    figure: 'messages lost with a slow consumer',
    limit: { ...CUT_OFF, margin: 50 },
    measured: 'cycle/pause-drain with handlers of 9 s: 180 / 156',
    reason: CUT_OFF_CYCLE,
  },
]
