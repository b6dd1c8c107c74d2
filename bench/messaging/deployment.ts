/** A running service of four warm processes, to which one new process after another is added. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { SystemName } from './clients/all.ts'
import { LOOPBACK, System } from './system.ts'
import { clockMs } from './timeline.ts'
import type { TimedRequest } from './traffic.ts'
import { SERVICE_PROCESSES, SERVICE_REQUESTS_PER_SECOND } from './workloads.ts'

/** The systems whose clients have an `instance`. */
export const DEPLOYED_SYSTEMS: readonly SystemName[] = [
  'Folkmoot',
  'Folkmoot+keys',
  'previous',
  'previous+keys',
  'Redis',
  'Redis+TLS',
]

const WARM_INDEXES = Array.from({ length: SERVICE_PROCESSES - 1 }, (_, i) => i)
/** The warm processes rest while another system has its turn, so their traffic begins this much earlier. */
const LEAD_MS = 500
/** Each new process has a new name, as a pod has. The Redis client sends the index in one byte. */
const MAX_NEW_NAMES = 250

export interface Arrival {
  /** From the start of the process until it takes work. */
  readonly startMs: number
  /** Their `dueAt` counts from the moment at which the new process takes work, so it can be negative. */
  readonly requests: Readonly<Record<'sent' | 'received' | 'amongWarm', readonly TimedRequest[]>>
}

export class Deployment {
  readonly #system: System
  readonly #perSecondEach: number
  #arrivals = 0

  /** `perSecond` counts the requests of all processes, including the new one. */
  constructor(name: SystemName, perSecond: number) {
    this.#perSecondEach = perSecond / SERVICE_PROCESSES
    this.#system = new System(name, Array(WARM_INDEXES.length).fill(LOOPBACK))
  }

  connect(): Promise<void> {
    return this.#system.connect('json()')
  }

  /** The high rate makes V8 compile the code sooner. */
  async warmUp(durationMs: number): Promise<void> {
    await this.#startTraffic(SERVICE_REQUESTS_PER_SECOND.high / SERVICE_PROCESSES)
    await sleep(durationMs)
    await Promise.all(this.#system.processes.map((one) => one.call('stopTraffic')))
  }

  /** A new process starts, warms up unless `pings` is 0, works, and leaves. */
  async measureArrival(pings: number, durationMs: number): Promise<Arrival> {
    const { processes: warm, addresses } = this.#system
    const index = warm.length + (this.#arrivals++ % MAX_NEW_NAMES)
    await this.#startTraffic(this.#perSecondEach)
    await sleep(LEAD_MS)

    const startedAt = clockMs()
    const { calls: newcomer, exit } = await this.#system.add(index, 'json()', this.#profileFlags(pings))
    const isWarm = await newcomer.call('enter', addresses, pings)
    if (pings > 0 && !isWarm) await Promise.all(warm.map((one) => one.call('greet', index, pings)))
    const readyAt = clockMs()
    await Promise.all([
      newcomer.call('startTraffic', WARM_INDEXES, this.#perSecondEach),
      ...warm.map((one) => one.call('addTarget', index)),
    ])
    await sleep(durationMs)

    const timed = await Promise.all([newcomer, ...warm].map((one) => one.call('stopTraffic')))
    await newcomer.call('leave')
    await exit()
    const [sent, ...others] = timed.map((all) => all.map((one) => ({ ...one, dueAt: one.dueAt - readyAt })))
    const received = others.flat().filter(({ to }) => to === index)
    const amongWarm = others.flat().filter(({ to }) => to !== index)
    return { startMs: readyAt - startedAt, requests: { sent, received, amongWarm } }
  }

  stop(): Promise<void> {
    return this.#system.stop()
  }

  async #startTraffic(perSecond: number): Promise<void> {
    await Promise.all(
      this.#system.processes.map((one, i) =>
        one.call('startTraffic', WARM_INDEXES.toSpliced(i, 1), perSecond),
      ),
    )
  }

  #profileFlags(pings: number): string[] {
    const folder = process.env.NEWCOMER_PROFILES
    const name = `${this.#system.name}-${pings > 0 ? 'prepared' : 'unprepared'}`
    return folder ? ['--cpu-prof', `--cpu-prof-dir=${join(folder, name)}`] : []
  }
}
