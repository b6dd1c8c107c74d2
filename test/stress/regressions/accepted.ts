/**
 * The figures in which this build may be worse than one of the releases. Each `measured` gives an
 * example as this build / 0.6.0 / 0.7.0. Lost messages and lost terms are never accepted.
 */
import type { AcceptedDifference } from './rule.ts'

/** In these, many calls of a handler start before the pacing has seen that they compute. */
const LATE_PACING = [
  'cheap-beside-2x',
  'between-2x',
  'uneven-10x',
  'io200-after-2x',
  'driver-2x',
  'redis-render',
  'between-0.8x-pause',
  'recovery-0.8x',
  'heavy-10x',
  'turns-costly',
  'callback-2x',
  'postgres-render',
]
/** The same, but these answer as many requests as in 0.6.0. */
const LONG_FIRST_TURN = [
  'after-burst',
  'turns-cheap',
  'uneven-burst',
  'io200-after-burst',
  'after-2x-tasks',
  'topics50-2x',
  'cache-hits-2x',
]

export const ACCEPTED_DIFFERENCES: readonly AcceptedDifference[] = [
  {
    rows: /^messages\/cycle\//,
    figures: [
      'seconds to finish',
      'seconds to drain',
      'seconds to drain to a slow consumer',
      'peak queue in MiB',
      'MiB queued for a slow consumer',
    ],
    than: '0.7.0',
    measured: 'cycle/calm: 5.1 / 61 / 1.0 s, with 7.0 / 7.1 / 1.2 MiB',
    reason: 'A cycle gets its room only once it is confirmed, so that pipelines lose nothing.',
  },
  {
    rows: /^messages\/cycle\//,
    figures: ['peak queue in MiB'],
    than: '0.6.0',
    measured: 'cycle/pause-drain: 4.9 / 1.1 / 7.9 MiB, and a drain of 3.7 / 17 / 3.1 s',
    reason: 'A cycle needs room to finish. In 0.6.0, it stands still instead.',
  },
  {
    rows: /^messages\//,
    figures: ['MiB queued for a slow consumer', 'seconds to drain to a slow consumer'],
    than: '0.6.0',
    measured:
      'streamed-response/restart with handlers of 31 s: 16 / 1.1 / 32 MiB. pipeline/pause-drain after a pause of 31 s: 16 / 4.4 / 17 s',
    reason: 'A queue that stands still may be part of a cycle that the links cannot see.',
  },
  {
    rows: /^membership\/((starved|thrashing)\/|satellite\/freeze-all)/,
    figures: ['datagrams in kB', 'connections'],
    than: '0.7.0',
    measured: 'starved/nothing: 240 / 580 / 79 kB, and 101 / 179 / 32 connections',
    reason: 'A small cluster whose members run late detects failures as fast as in 0.6.0.',
  },
  {
    rows: /^membership\/((busy|hiccups|starved|thrashing)\/short|thrashing\/long)-split/,
    figures: ['seconds until right'],
    than: '0.7.0',
    measured:
      'busy/short-split: 3.1 / 3.3 / 1.3 s; hiccups/short-split: 1.7 / 2.5 / 0.9 s; thrashing/long-split: 15 / 24 / 4.1 s',
    reason: 'The same: 0.7.0 often does not detect the partition, and so has nothing to correct.',
  },
  {
    rows: /^membership\/(starved\/zone-lost|thrashing\/(third-crashes|freeze-all|zone-lost-in-deploy|zone-replaced))$/,
    figures: ['seconds until right'],
    than: '0.6.0',
    measured:
      'starved/zone-lost: 17 / 12 / 39 s; thrashing/third-crashes: 66 / 49 / 63 s; thrashing/freeze-all: 64 / 50 / 122 s; ' +
      'thrashing/zone-lost-in-deploy: 34 / 22 / 49 s; thrashing/zone-replaced: 36 / 26 / 46 s',
    reason:
      'A late member sends less, and waits longer the larger its cluster is, which prevents false failures.',
  },
  {
    rows: new RegExp(`^overload/./(${LATE_PACING.join('|')})$`),
    figures: ['needless failures', 'answers in time', 'longest turn in ms'],
    than: '0.6.0',
    measured: 'uneven-10x: 144 / 448 / 164 answers, and turns of 2,601 / 429 / 1,092 ms. Runs differ widely',
    reason: 'A busy process refuses no request wrongly. The option concurrency is the remedy.',
  },
  {
    rows: new RegExp(`^overload/./(${LONG_FIRST_TURN.join('|')})$`),
    figures: ['longest turn in ms'],
    than: '0.6.0',
    measured: 'uneven-burst: 1,525 / 197 / 1,935 ms',
    reason:
      'No call waits for an estimate before a turn has been long. The option concurrency is the remedy.',
  },
  {
    rows: /^stores\/etcd\//,
    figures: ['kB read by a standby'],
    than: '0.6.0',
    measured: 'etcd/fast with 300 names: 1,029 / 331 / 1,029 kB',
    reason: 'A candidate reconnects every 5 s, so that it fails over within the ttl.',
  },
  {
    rows: /^stores\/consul\/(fast|slow|slow-writes|many-beside-old-names)$/,
    figures: ['kB read by a standby'],
    than: '0.6.0',
    measured:
      'consul/fast with 300 names: 309 / 0.4 / 308 kB. Beside old names, about 1 MB until the listing is cut off. ' +
      'With 140 names that the token may not list, beside 10 new sessions a second: 67 / 0 requests a second on 4 / 141 connections, and 0.7.0 fails',
    reason: "Many names share one listing. With a query for each, they use up Consul's connections.",
  },
  {
    rows: /^stores\/.*\/(slow|slow-writes)$/,
    figures: ['seconds to drain a leader'],
    than: '0.6.0',
    measured: 'consul/slow with 300 names: 19 / 0.2 s, and 0.7.0 leads none',
    reason: 'A drain waits until the jobs have ended and their locks are released.',
  },
]
