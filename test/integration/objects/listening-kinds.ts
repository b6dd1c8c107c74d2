/** The kinds of `listening-program.ts`, which the process of the test holds too. */
import type { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'

/** At a signal, the objects of the first kind are open, and those of the second have closed. */
export function countersOf(cluster: Cluster) {
  const methods = { add: (counter: { count: number }) => ++counter.count, pid: () => process.pid }
  return [60_000, 1].map((idleTimeout, i) =>
    objects(cluster, `counters-${i}`, { initial: { count: 0 }, methods, idleTimeout }),
  )
}
