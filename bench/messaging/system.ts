/** One messaging system: its Node.js processes, and its broker if it has one. */
import { type ChildProcess, fork } from 'node:child_process'
import { pathToFileURL } from 'node:url'
import { HOST, isBroker, startBroker } from '../../test/support/processes/brokers.ts'
import { Calls, kill, killAtExit } from '../../test/support/processes/child-process.ts'
import { inNamespace, type Machine } from '../../test/support/processes/namespaces.ts'
import { cpuOf } from '../../test/support/processes/process-cost.ts'
import { PREVIOUS_RELEASE, releasedFolder } from '../../test/support/released.ts'
import { isRelease, type SystemName } from './clients/all.ts'
import type { Address } from './clients/client.ts'
import type { BenchFunctions, Content } from './program.ts'

export const LOOPBACK: Machine = { namespace: '', ip: HOST }

export class System {
  readonly name: SystemName
  readonly processes: readonly Calls<BenchFunctions>[]
  addresses: readonly Address[] = []
  readonly #machines: readonly Machine[]
  readonly #children: ChildProcess[] = []

  /** Starts one process on each machine. */
  constructor(name: SystemName, machines: readonly Machine[]) {
    this.name = name
    this.#machines = machines
    this.processes = machines.map((machine) => this.#fork(machine))
  }

  async connect(content: Content): Promise<void> {
    const broker = isBroker(this.name) ? await startBroker(this.name) : undefined
    if (broker !== undefined) this.#children.push(broker.child)
    this.addresses = await Promise.all(
      this.processes.map(async (one, index) => {
        const { ip } = this.#machines[index]
        await one.ready
        return { ip, port: await one.call('open', this.name, index, ip, broker?.port ?? 0, content) }
      }),
    )
    await Promise.all(this.processes.map((one) => one.call('connect', this.addresses)))
  }

  get pids(): number[] {
    return this.#children.map(({ pid = 0 }) => pid)
  }

  /** Of each process so far, with the broker last. */
  cpuMicroseconds(): number[] {
    return this.pids.map((pid) => cpuOf(pid))
  }

  async stop(): Promise<void> {
    await Promise.all(this.#children.map(kill))
  }

  #fork({ namespace }: Machine): Calls<BenchFunctions> {
    const [execPath, ...execArgv] = [...inNamespace(namespace), process.execPath, ...process.execArgv]
    const env = { ...process.env }
    if (isRelease(this.name))
      env.FOLKMOOT_LIBRARY = pathToFileURL(
        `${env.BASELINE ?? releasedFolder(PREVIOUS_RELEASE)}/lib/index.js`,
      ).href
    const options = { execPath, execArgv, env, serialization: 'advanced' } as const
    const child = fork(new URL('./program.js', import.meta.url), options)
    killAtExit(child)
    this.#children.push(child)
    return new Calls(child, this.name)
  }
}
