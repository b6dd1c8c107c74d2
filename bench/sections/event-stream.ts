import { BUNDLE } from '../../test/harness/processes/member-host.ts'
import { PREVIOUS_RELEASE, releasedLibrary } from '../../test/harness/released.ts'
import { type Aim, aim, type Context, type Result, type Section } from '../../test/harness/report/report.ts'
import { formatNumber } from '../../test/harness/report/statistics.ts'
import { eventStreams, type Stream } from '../pools/event-stream.ts'

const FULL = { processes: 8, rates: [1_000, 'loop'], durationMs: 5_000 } as const
const QUICK = { ...FULL, processes: 3, durationMs: 1_000 }

function aims([paced, loop]: readonly Stream[]): Aim[] {
  return [
    aim('1,000 events a second: median latency 30 ms', formatNumber(paced.medianMs), paced.medianMs <= 30),
    aim('900 bytes for an event', formatNumber(paced.bytes), paced.bytes <= 900),
    aim(
      'an awaiting loop sends 5,000 events a second, and none is lost',
      formatNumber(loop.sentPerSecond),
      loop.sentPerSecond >= 5_000 && loop.deliveredShare === 1,
    ),
  ]
}

async function run({ size, log, withRelease }: Context): Promise<Result> {
  const scope = size === 'quick' ? QUICK : FULL
  const builds = new Map([['Folkmoot', BUNDLE]])
  if (withRelease) builds.set('last release', releasedLibrary(PREVIOUS_RELEASE))
  const found: [string, Stream[]][] = []
  for (const [build, library] of builds) {
    log(`stream: ${scope.processes} processes of ${build}`)
    found.push([build, await eventStreams({ ...scope, library })])
  }
  const rows = found.flatMap(([build, streams]) =>
    streams.map((stream) => ({
      build,
      sender: stream.rate === 'loop' ? 'awaiting loop' : 'fixed rate',
      'events a second': stream.sentPerSecond,
      '% delivered': 100 * stream.deliveredShare,
      'median ms': stream.medianMs,
      '99% ms': stream.p99Ms,
      bytes: stream.bytes,
      datagrams: stream.datagrams,
      'CPU us': stream.cpuMicros,
    })),
  )
  const title = 'A stream of user events'
  return {
    name: 'stream',
    title,
    method: `One of ${scope.processes} warm processes sends events with 64 bytes of payload. Latency is timed from the call to each listener.`,
    tables: [
      { title, rows, note: 'Bytes, with IP headers, datagrams and CPU are per event, for all processes.' },
    ],
    plots: [],
    aims: aims(found[0][1]),
  }
}

export const eventStream: Section = { name: 'stream', run }
