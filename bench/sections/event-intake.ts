/**
 * Received and sent user events: the processor time of a receiving member at rising rates, lost
 * events, and the processor time of a sending member. Folkmoot and Serf take turns.
 */

import {
  type EmbeddedMember,
  type MeasuredMember,
  waitUntilSteady,
} from '../../test/support/measured/measured-member.ts'
import {
  hasSerfLibrary,
  SerfLibraryProcess,
  startSerf,
} from '../../test/support/measured/serf-library-process.ts'
import { cpuOf } from '../../test/support/processes/process-cost.ts'
import type { Context, Plot, SectionResult, Table } from '../../test/support/report/report.ts'
import {
  formatNumber,
  pairOfSeries,
  type Runs,
  ratios,
  spreadOf,
  valuesOf,
} from '../../test/support/report/statistics.ts'
import { Peer } from '../load/process.ts'
import { FolkmootProcess } from '../members/folkmoot-process.ts'
import { againLabel, entrantsOf, runsOf, Schedule } from '../schedule.ts'

/** Events per second. */
const RATES = [1_000, 10_000, 50_000, 200_000]
/** These events are not measured. They let V8 compile the code. */
const WARM_UP = { messagesPerSecond: 20_000, seconds: 2 }
/** Below this rate a run is longer. Otherwise a single garbage collection would be much of it. */
const FEW = 5_000
const FIRST_TIME = 100_000
const SENT = 2_000

interface Measured {
  delivered: number
  share: number
  cpu: number
}

/** A member, and the process that sends events to it. */
class Receiver {
  readonly member: MeasuredMember
  readonly #peer = new Peer()
  #time = FIRST_TIME

  constructor(member: MeasuredMember) {
    this.member = member
  }

  async receive(messagesPerSecond: number, seconds: number): Promise<Measured> {
    const { ip, port, pid } = this.member
    const before = await this.member.received()
    const cpuBefore = cpuOf(pid)
    const load = { messagesPerSecond, seconds, payloadBytes: 32, perPacket: 10, from: this.#time }
    const { events, seconds: took } = await this.#peer.send({ ip, port, what: 'events', ...load })
    this.#time += events
    const count = (await waitUntilSteady(() => this.member.received())) - before
    const cpu = (cpuOf(pid) - cpuBefore) / Math.max(1, count)
    return { delivered: count / took, share: count / events, cpu }
  }

  async stop(): Promise<void> {
    this.#peer.stop()
    await this.member.stop()
  }
}

async function received(context: Context): Promise<Map<number, Runs<Measured>>> {
  const isQuick = context.size === 'quick'
  const times = context.tries ?? (isQuick ? 1 : 3)
  const receivers = []
  for (const { system, label } of entrantsOf(['Folkmoot', 'Serf'], context.twice)) {
    const member = await (system === 'Serf' ? startSerf('intake-serf') : FolkmootProcess.start('intake'))
    if (member !== undefined) receivers.push({ label, receiver: new Receiver(member) })
  }
  const schedule = new Schedule(receivers)
  await schedule.run(1, ({ receiver }) => receiver.receive(WARM_UP.messagesPerSecond, WARM_UP.seconds))
  const all = new Map<number, Runs<Measured>>()
  // The highest rate comes first. After it V8 has compiled all code, which takes much of
  // the time at the lowest.
  for (const rate of RATES.toReversed()) {
    context.log(`${formatNumber(rate)} a second`)
    const seconds = isQuick ? 1 : rate < FEW ? 6 : 2
    all.set(rate, runsOf(await schedule.run(times, ({ receiver }) => receiver.receive(rate, seconds))))
  }
  for (const { receiver } of receivers) await receiver.stop()
  return new Map([...all].reverse())
}

/** The processor time for each sent event, in microseconds. */
async function sendingCost(member: EmbeddedMember): Promise<number> {
  const before = cpuOf(member.pid)
  await member.send(SENT)
  return (cpuOf(member.pid) - before) / SENT
}

async function sent({ size, tries, twice }: Context): Promise<{ label: string; samples: number[] }[]> {
  const senders = []
  for (const { system, label } of entrantsOf(hasSerfLibrary ? ['Folkmoot', 'Serf'] : ['Folkmoot'], twice)) {
    const member = await (system === 'Serf'
      ? SerfLibraryProcess.start('sender-serf')
      : FolkmootProcess.start('sender'))
    senders.push({ label, member })
  }
  const schedule = new Schedule(senders)
  await schedule.run(1, ({ member }) => member.send(SENT))
  const measured = await schedule.run(tries ?? (size === 'quick' ? 1 : 7), ({ member }) =>
    sendingCost(member),
  )
  for (const { member } of senders) await member.stop()
  return measured
}

function tableOf(all: ReadonlyMap<number, Runs<Measured>>): Table {
  const percent = (runs: readonly Measured[]) => spreadOf(valuesOf(runs, 'share').map((share) => 100 * share))
  return {
    title: 'Events received',
    rows: [...all].map(([rate, { ours, theirs, again = [] }]) => ({
      'events a second': rate,
      'delivered %': percent(ours),
      'CPU per event, µs': spreadOf(valuesOf(ours, 'cpu')),
      ...(again.length > 0 && {
        [`CPU per event, µs, ${againLabel('Folkmoot')}`]: spreadOf(valuesOf(again, 'cpu')),
      }),
      ...(theirs.length > 0 && {
        'delivered %, Serf': percent(theirs),
        'CPU per event, µs, Serf': spreadOf(valuesOf(theirs, 'cpu')),
        'Serf’s CPU / Folkmoot’s': ratios(valuesOf(theirs, 'cpu'), valuesOf(ours, 'cpu')),
      }),
    })),
    note: 'CPU of the whole process for each event that was delivered. The sender shares the processors.',
  }
}

function plots(all: ReadonlyMap<number, Runs<Measured>>): Plot[] {
  const x = { label: 'events offered a second', scale: 'log' } as const
  const plot = (name: string, title: string, label: string, what: 'delivered' | 'cpu'): Plot => ({
    name,
    title,
    x,
    y: { label, scale: 'log' },
    series: pairOfSeries(all, what),
  })
  return [
    plot('events-delivered', 'Events delivered, by what is offered', 'events a second', 'delivered'),
    plot('events-cpu', 'CPU for a delivered event', 'microseconds', 'cpu'),
  ]
}

export async function run(context: Context): Promise<SectionResult> {
  const all = await received(context)
  const senders = await sent(context)
  return {
    title: 'One member that receives user events',
    method: `Another process sends user events over UDP on loopback, 10 in a packet, with 32 bytes of payload each. The member has one listener. It is compared with ${hasSerfLibrary ? 'Serf’s Go library' : 'a `serf agent`'}.`,
    tables: [
      tableOf(all),
      {
        title: 'Events sent',
        rows: senders.map(({ label, samples }) => ({
          system: label,
          'CPU per event, µs': spreadOf(samples),
        })),
        note: `${formatNumber(SENT)} events one after the other, by a member that is alone.`,
      },
    ],
    plots: plots(all),
  }
}
