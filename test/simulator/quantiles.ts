/** Median, 99th percentile and maximum of measured times, for the figures of long runs. */
import { quantile } from '../../harness/report/statistics.ts'

export function quantiles(times: readonly number[]): Record<string, number> {
  const at = (q: number) => Math.round(quantile(times, q))
  return { median: at(0.5), p99: at(0.99), longest: at(1) }
}
