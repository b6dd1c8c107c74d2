/** Lasting conditions under which an incident can happen. */
import type { Weather } from 'folkmoot/simulator'
import type { Range } from '../../draws.ts'
import type { Step } from './basic.ts'

const weather =
  (faults: Partial<Weather>): Step =>
  (fleet) =>
    fleet.setWeather(faults)
const stalls =
  (stoppedMs: Range, runningMs: Range): Step =>
  (fleet) =>
    fleet.stall(fleet.running, stoppedMs, runningMs)

export const CONDITIONS: Readonly<Record<string, Step>> = {
  calm: () => undefined,
  lossy: weather({ loss: 0.15 }),
  regions: weather({ loss: 0.01, delay: [40, 150] }),
  satellite: weather({ delay: [450, 550] }),
  quota: stalls([78, 82], [18, 22]),
  busy: stalls([100, 400], [5, 100]),
  hiccups: stalls([500, 1_500], [3_000, 10_000]),
  starved: stalls([500, 2_500], [5, 50]),
  thrashing: stalls([1_500, 5_000], [5, 50]),
  'one-starved': (fleet) => fleet.stall(fleet.running.slice(0, 1), [500, 2_500], [5, 50]),
  proxied(fleet) {
    for (const node of fleet.running) fleet.proxy(node)
  },
}
