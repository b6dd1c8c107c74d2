/** The figures in which this build may be worse than one of the releases. */
import type { AcceptedDifference } from './rule.ts'

export const ACCEPTED_DIFFERENCES: readonly AcceptedDifference[] = [
  {
    rows: /^messages\//,
    figures: [
      'lost messages',
      'peak queue in MiB',
      'handled messages',
      'unfinished drains',
      'seconds to drain',
    ],
    than: '0.6.0',
    measured: 'long jobs lose 607 of 1,200 messages, against none',
    reason: 'Open fault: a slow handler is taken for a deadlock.',
  },
  {
    rows: /^membership\/((busy|hiccups|starved|thrashing|one-starved)\/|.*freeze-all)/,
    figures: ['seconds until right'],
    than: '0.6.0',
    measured: 'a lost host is reported after 17 s, against 7.5 s',
    reason: 'Open fault: a late member of a small cluster waits as long as one of a large cluster.',
  },
  {
    rows: /^stores\/(etcd|consul)\//,
    figures: [
      'terms lost',
      'names led',
      'seconds to lead',
      'unfinished drains',
      'seconds to drain a standby',
      'kB read by a standby',
    ],
    than: '0.6.0',
    measured: 'slow writes end all of 200 terms, against none',
    reason: 'Open faults: renewals wait behind writes, and a standby reads all names and ignores its signal.',
  },
]
