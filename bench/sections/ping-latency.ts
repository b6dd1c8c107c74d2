/**
 * The time in which a member answers pings, for Folkmoot and a Serf agent in turn: at rest, while
 * it merges the state of 10,000 members, and while it receives many events. Also the number of
 * answered pings per second, and the processor time of each.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { MeasuredMember } from '../../test/support/measured/measured-member.ts'
import { SerfAgentProcess } from '../../test/support/measured/serf-agent-process.ts'
import { cpuOf } from '../../test/support/processes/process-cost.ts'
import { serfVersion } from '../../test/support/report/machine.ts'
import type { Context, SectionResult } from '../../test/support/report/report.ts'
import { formatNumber, quantile, spreadOf } from '../../test/support/report/statistics.ts'
import { Peer } from '../load/process.ts'
import { FolkmootProcess } from '../members/folkmoot-process.ts'
import { entrantsOf, Schedule } from '../schedule.ts'

const POOL = 10_000
const RATE = 1_000
const FLOOD_UNDER_WAY = 32
const COST_RATE = 4_000
const EVENTS = 20_000
const FIRST_TIME = 100_000
const TENTH = 100

interface AtRest {
  perSecond: number
  cpu: number
}

interface Trips {
  idle: number[]
  merging: number[]
  flooded: number[]
}

interface Measured {
  atRest: AtRest[]
  trips: Trips
  /** The number of unanswered pings in each case. */
  lost: Record<keyof Trips, number>
}

async function pings(member: MeasuredMember, peer: Peer, perSecond: number, seconds: number) {
  return peer.ping({ ip: member.ip, port: member.port, node: member.name, pace: { perSecond }, seconds })
}

/** Measures one process in all cases. */
async function measure(member: MeasuredMember, into: Measured, seconds: number): Promise<void> {
  const pinger = new Peer()
  const other = new Peer()
  const { port } = await other.serve(POOL)
  await pings(member, pinger, COST_RATE, 2)
  const idle = await pings(member, pinger, RATE, seconds)
  await cost(member, pinger, into, seconds)
  const sender = new Peer()
  const under = pings(member, pinger, RATE, seconds)
  await sender.send({
    ip: member.ip,
    port: member.port,
    what: 'events',
    messagesPerSecond: EVENTS,
    seconds,
    payloadBytes: 32,
    perPacket: 10,
    from: FIRST_TIME,
  })
  const flooded = await under
  // Merging comes last, since the member then keeps a large cluster.
  const along = pings(member, pinger, RATE, 2)
  await sleep(500)
  const startedAt = performance.now()
  await member.join(`127.0.0.1:${port}`)
  const took = performance.now() - startedAt
  const whole = await along
  into.trips.idle.push(...idle.trips)
  into.trips.flooded.push(...flooded.trips)
  // The pinger has another clock, so all pings from shortly before the join until its end are used.
  const merging = whole.trips.filter(
    (_, i) => whole.sentAt[i] > 500 - TENTH && whole.sentAt[i] < 500 + took + TENTH,
  )
  into.trips.merging.push(...merging)
  into.lost.idle += idle.sent - idle.answered
  into.lost.flooded += flooded.sent - flooded.answered
  into.lost.merging += whole.sent - whole.answered
  for (const peer of [pinger, sender, other]) peer.stop()
}

async function cost(member: MeasuredMember, pinger: Peer, into: Measured, seconds: number): Promise<void> {
  const before = cpuOf(member.pid)
  const steady = await pings(member, pinger, COST_RATE, seconds)
  const cpu = (cpuOf(member.pid) - before) / steady.answered
  const { ip, port, name: node } = member
  const flood = await pinger.ping({ ip, port, node, pace: { underWay: FLOOD_UNDER_WAY }, seconds })
  into.atRest.push({ perSecond: flood.answered / flood.seconds, cpu })
}

function empty(): Measured {
  return {
    atRest: [],
    trips: { idle: [], merging: [], flooded: [] },
    lost: { idle: 0, merging: 0, flooded: 0 },
  }
}

const KINDS = [
  ['idle', 'idle'],
  ['merging', `merging ${formatNumber(POOL)} members`],
  ['flooded', `${formatNumber(EVENTS)} events a second`],
] as const

function latencyRows(who: string, { trips, lost }: Measured): SectionResult['tables'][number]['rows'] {
  return KINDS.map(([kind, title]) => ({
    while: `${title}, ${who}`,
    pings: trips[kind].length,
    unanswered: lost[kind],
    'p50, ms': quantile(trips[kind], 0.5),
    'p99, ms': quantile(trips[kind], 0.99),
    'p99.9, ms': quantile(trips[kind], 0.999),
    'longest, ms': quantile(trips[kind], 1),
  }))
}

function costRow(who: string, { atRest }: Measured): SectionResult['tables'][number]['rows'][number] {
  return {
    system: who,
    'CPU per ping, µs': spreadOf(atRest.map(({ cpu }) => cpu)),
    'answered a second, flooded': spreadOf(atRest.map(({ perSecond }) => perSecond)),
  }
}

export async function run(context: Context): Promise<SectionResult> {
  const [times, seconds] = context.size === 'quick' ? [1, 1] : [2, 3]
  const systems = serfVersion() === undefined ? ['Folkmoot'] : ['Folkmoot', 'serf agent']
  const entrants = entrantsOf(systems, context.twice).map((one) => ({ ...one, measured: empty() }))
  const turn = async ({ system, measured }: (typeof entrants)[number]) => {
    const member = await (system === 'Folkmoot'
      ? FolkmootProcess.start('pings')
      : SerfAgentProcess.start('pings-agent'))
    await measure(member, measured, seconds)
    await member.stop()
  }
  await new Schedule(entrants).run(context.tries ?? times, turn, context.log)
  return {
    title: 'Answering pings',
    method: `A peer pings one member on loopback 1,000 times a second: while it is idle, while it merges a push/pull of ${formatNumber(POOL)} members for the first time, and while ${formatNumber(EVENTS)} user events a second arrive. Cost is that of the process at ${formatNumber(COST_RATE)} pings a second; the flood keeps ${FLOOD_UNDER_WAY} under way.`,
    tables: [
      {
        title: 'From a ping to its ack',
        rows: entrants.flatMap(({ label, measured }) => latencyRows(label, measured)),
        note: 'The pinger, the sender and the member share the cores: what waits for a processor is in these times. Answers that came while the pinger itself was held up are left out.',
      },
      {
        title: 'Cost of a ping',
        rows: entrants.map(({ label, measured }) => costRow(label, measured)),
        note: 'User and system time of all threads.',
      },
    ],
    plots: [
      {
        name: 'pings',
        title: 'From a ping to its ack, by share of the pings',
        x: { label: 'share of the pings that wait at most so long, %', scale: 'linear' },
        y: { label: 'milliseconds', scale: 'log' },
        series: entrants.flatMap(({ label: who, measured: { trips } }) =>
          KINDS.filter(([kind]) => kind !== 'idle').map(([kind, title]) => ({
            name: `${who}, ${title}`,
            points: [0.1, 0.25, 0.5, 0.75, 0.9, 0.95, 0.99].map((share) => ({
              x: 100 * share,
              y: quantile(trips[kind], share),
            })),
          })),
        ),
      },
    ],
  }
}
