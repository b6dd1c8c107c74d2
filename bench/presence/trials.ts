/** The trials of the presence benchmark. They run in a network namespace, whose counters give the bytes. */
import { type ChildProcess, fork } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { startBroker } from '../../test/support/processes/brokers.ts'
import { Calls, kill, killAtExit } from '../../test/support/processes/child-process.ts'
import { runInOwnNetwork, trafficSoFar } from '../../test/support/processes/own-network.ts'
import { cpuOf } from '../../test/support/processes/process-cost.ts'
import { median, quantile } from '../../test/support/report/statistics.ts'
import { type Entrant, entrantsOf, Schedule } from '../schedule.ts'
import type { PresenceBenchFunctions, SystemName } from './program.ts'

export const PROCESSES = 5
export const RATES = [200, 10_000] as const
const READS = 5_000
const SELF = fileURLToPath(import.meta.url)

type Member = Calls<PresenceBenchFunctions>

class Deployment {
  readonly members: Member[] = []
  readonly children: ChildProcess[] = []
  readonly #system: SystemName
  #port = 0

  constructor(system: SystemName) {
    this.#system = system
  }

  /** Returns the bytes that each process holds for an entry. */
  async fill(entries: number): Promise<number> {
    if (this.#system === 'Redis') {
      const { child, port } = await startBroker('Redis')
      this.children.push(child)
      this.#port = port
    }
    for (let i = 0; i < PROCESSES; i++) await this.open(await this.add())
    const before = await this.each((member) => member.call('held'))
    await this.each((member) => member.call('fill', entries / PROCESSES))
    if (this.#system === 'Folkmoot')
      await this.until(async (member) => (await member.call('size')) === entries)
    const after = await this.each((member) => member.call('held'))
    return median(after.map((bytes, i) => (bytes - before[i]) / entries))
  }

  async add(): Promise<Member> {
    const child = fork(new URL('./program.js', import.meta.url), { execArgv: ['--expose-gc'] })
    killAtExit(child)
    const member: Member = new Calls(child, 'a presence process')
    this.children.push(child)
    this.members.push(member)
    await member.ready
    this.#port = await member.call('start', this.#system, `web-${this.members.length}`, this.#port)
    return member
  }

  open(member: Member): Promise<number> {
    return member.call('open', this.#system, this.#port)
  }

  each<Result>(run: (member: Member) => Promise<Result>): Promise<Result[]> {
    return Promise.all(this.members.map(run))
  }

  async until(holds: (member: Member) => Promise<boolean>): Promise<void> {
    const endsAt = performance.now() + 120_000
    while ((await this.each(holds)).includes(false)) {
      if (performance.now() > endsAt) throw new Error(`not within 2 minutes: ${holds}`)
      await sleep(100)
    }
  }

  async cost<Result>(work: () => Promise<Result>) {
    const cpu = () => this.children.reduce((sum, { pid = 0 }) => sum + cpuOf(pid), 0)
    const [cpuBefore, bytesBefore, startedAt] = [cpu(), trafficSoFar().bytes, performance.now()]
    const result = await work()
    const seconds = (performance.now() - startedAt) / 1_000
    return { result, seconds, cpu: cpu() - cpuBefore, bytes: trafficSoFar().bytes - bytesBefore }
  }

  async churn(rate: number, seconds: number) {
    const { result, cpu, bytes } = await this.cost(() =>
      this.each((member) => member.call('churn', rate / PROCESSES, seconds)),
    )
    const slowest = new Map<number, number>()
    for (const [at, delay] of result.flat()) slowest.set(at, Math.max(delay / 1_000, slowest.get(at) ?? 0))
    const delays = [...slowest.values()]
    const changes = rate * seconds
    return { cpu: cpu / changes, bytes: bytes / changes, p50: median(delays), p99: quantile(delays, 0.99) }
  }

  async stop(): Promise<void> {
    // Redis ends last, since its clients would crash.
    for (const child of this.children.toReversed()) await kill(child)
  }
}

const TRIALS = {
  async churn(entries: number, rounds: number, seconds: number, twice: boolean) {
    const start = async ({ system, label }: Entrant<SystemName>) => {
      const deployment = new Deployment(system)
      const memory = await deployment.fill(entries)
      return { system: label, deployment, memory }
    }
    const systems = []
    for (const entrant of entrantsOf<SystemName>(['Folkmoot', 'Redis'], twice))
      systems.push(await start(entrant))
    const schedule = new Schedule(systems)
    // The compiler needs this long for code that runs only once per batch.
    await schedule.run(3, ({ deployment }) => deployment.churn(RATES[1], seconds))
    await schedule.run(1, ({ deployment }) => deployment.churn(RATES[0], seconds))
    const byRate: { samples: Awaited<ReturnType<Deployment['churn']>>[] }[][] = []
    for (const rate of RATES)
      byRate.push(await schedule.run(rounds, ({ deployment }) => deployment.churn(rate, seconds)))
    const idle = await schedule.run(1, ({ deployment }) => deployment.cost(() => sleep(1_000 * seconds)))
    const read = await schedule.run(1, ({ deployment }) =>
      deployment.cost(() => deployment.members[0].call('read', READS)),
    )
    for (const { deployment } of systems) await deployment.stop()
    return systems.map(({ system, memory }, i) => ({
      system,
      memory,
      samples: byRate.map((measured) => measured[i].samples),
      idleCpu: idle[i].samples[0].cpu / idle[i].samples[0].seconds,
      readCpu: read[i].samples[0].cpu / READS,
    }))
  },

  async load(entries: number) {
    const deployment = new Deployment('Folkmoot')
    const memory = await deployment.fill(entries)
    const newcomer = await deployment.add()
    await deployment.until(async (member) => (await member.call('watchers')) > 1)
    await deployment.each((member) => member.call('watchBlocks'))
    const loadMs = await deployment.open(newcomer)
    if ((await newcomer.call('size')) !== entries) throw new Error('the newcomer lacks entries')
    const blockMs = Math.max(...(await deployment.each((member) => member.call('longestBlock'))))
    const killedAt = Date.now()
    deployment.members.shift()
    await kill(deployment.children[0])
    await deployment.until(async (member) => (await member.call('size')) === entries - entries / PROCESSES)
    const goneMs = Math.max(...(await deployment.each((member) => member.call('changedAt')))) - killedAt
    await deployment.stop()
    return { memory, loadMs, blockMs, goneMs }
  },
}

type Trials = typeof TRIALS

export async function runTrial<Name extends keyof Trials>(
  name: Name,
  ...args: Parameters<Trials[Name]>
): Promise<Awaited<ReturnType<Trials[Name]>>> {
  return JSON.parse(await runInOwnNetwork(SELF, [name, ...args.map(String)]))
}

if (process.argv[1] === SELF) {
  const [entries, rounds, seconds] = process.argv.slice(4).map(Number)
  const result = await (process.argv[3] === 'load'
    ? TRIALS.load(entries)
    : TRIALS.churn(entries, rounds, seconds, process.argv[7] === 'true'))
  console.log(JSON.stringify(result))
}
