/** The rate and latency of user events in a small cluster. */
import { BUNDLE } from '../../test/support/processes/member-host.ts'
import { releasedLibrary } from '../../test/support/released.ts'
import type { Context, SectionResult } from '../../test/support/report/report.ts'
import { eventStreams } from '../members/event-throughput.ts'
import { entrantsOf, Schedule } from '../schedule.ts'

const FULL = { processes: 8, rates: [1_000, 'loop'], durationMs: 5_000 } as const
const QUICK = { ...FULL, processes: 3, durationMs: 1_000 }

export async function run({ size, log, withRelease, twice }: Context): Promise<SectionResult> {
  const scope = size === 'quick' ? QUICK : FULL
  const builds = [{ name: 'Folkmoot', library: BUNDLE }]
  if (withRelease) builds.push({ name: 'previous', library: releasedLibrary() })
  const schedule = new Schedule(entrantsOf(builds, twice, ({ name }) => name))
  const measured = await schedule.run(1, ({ system: { library }, label }) => {
    log(`${scope.processes} processes of ${label}`)
    return eventStreams({ ...scope, library })
  })
  const rows = measured.flatMap(({ label: build, samples: [streams] }) =>
    streams.map((stream) => ({
      build,
      sender: stream.rate === 'loop' ? 'awaiting loop' : 'fixed rate',
      'events a second': stream.sentPerSecond,
      '% delivered': 100 * stream.deliveredShare,
      'median ms': stream.medianMs,
      '99% ms': stream.p99Ms,
      bytes: stream.bytes,
      datagrams: stream.datagrams,
      'CPU, µs': stream.cpuMicros,
    })),
  )
  const title = 'Throughput of user events'
  return {
    title,
    method: `One of ${scope.processes} warm processes sends events with 64 bytes of payload. Latency is timed from the call to each listener.`,
    tables: [
      { title, rows, note: 'Bytes, with IP headers, datagrams and CPU are per event, for all processes.' },
    ],
    plots: [],
  }
}
