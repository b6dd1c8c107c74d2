/** One messaging system: its Node.js processes, and its broker if it has one. */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { pathToFileURL } from 'node:url'
import { HOST, isBroker, startBroker } from '../../test/support/processes/brokers.ts'
import { Calls, kill, killAtExit } from '../../test/support/processes/child-process.ts'
import { inNamespace, type Machine } from '../../test/support/processes/namespaces.ts'
import { cpuOf } from '../../test/support/processes/process-cost.ts'
import { releasedFolder } from '../../test/support/released.ts'
import { isRelease, type SystemName } from './clients/all.ts'
import type { Address } from './clients/client.ts'
import type { BenchFunctions, Content } from './program.ts'

export const LOOPBACK: Machine = { namespace: '', ip: HOST }

/** The URL of the previous release, or of the built checkout that `BASELINE` names. */
export function previousLibrary(): string {
  return pathToFileURL(`${process.env.BASELINE ?? releasedFolder()}/lib/index.js`).href
}

export interface AddedProcess {
  readonly calls: Calls<BenchFunctions>
  /** Lets the process end by itself, so that it can write a profile. */
  exit(): Promise<void>
}

export class System {
  readonly name: SystemName
  readonly processes: readonly Calls<BenchFunctions>[]
  addresses: readonly Address[] = []
  readonly #machines: readonly Machine[]
  readonly #children: ChildProcess[] = []
  #brokerPort = 0

  /** Starts one process on each machine. */
  constructor(name: SystemName, machines: readonly Machine[]) {
    this.name = name
    this.#machines = machines
    this.processes = machines.map((machine) => new Calls(this.#fork(machine), name))
  }

  async connect(content: Content): Promise<void> {
    const broker = isBroker(this.name) ? await startBroker(this.name) : undefined
    if (broker !== undefined) this.#children.push(broker.child)
    this.#brokerPort = broker?.port ?? 0
    this.addresses = await Promise.all(
      this.processes.map(async (one, index) => {
        const { ip } = this.#machines[index]
        await one.ready
        return { ip, port: await one.call('open', this.name, index, ip, this.#brokerPort, content) }
      }),
    )
    await Promise.all(this.processes.map((one) => one.call('connect', this.addresses)))
  }

  /** Starts a further process on loopback, which is not among `processes`. */
  async add(index: number, content: Content, nodeFlags: readonly string[]): Promise<AddedProcess> {
    const child = this.#fork(LOOPBACK, nodeFlags)
    const calls = new Calls<BenchFunctions>(child, this.name)
    await calls.ready
    await calls.call('open', this.name, index, LOOPBACK.ip, this.#brokerPort, content)
    const exit = async (): Promise<void> => {
      child.disconnect()
      await once(child, 'exit')
      this.#children.splice(this.#children.indexOf(child), 1)
    }
    return { calls, exit }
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

  #fork({ namespace }: Machine, nodeFlags: readonly string[] = []): ChildProcess {
    const [execPath, ...execArgv] = [
      ...inNamespace(namespace),
      process.execPath,
      ...process.execArgv,
      ...nodeFlags,
    ]
    const env = { ...process.env }
    if (isRelease(this.name)) env.FOLKMOOT_LIBRARY = previousLibrary()
    const options = { execPath, execArgv, env, serialization: 'advanced' } as const
    const child = fork(new URL('./program.js', import.meta.url), options)
    killAtExit(child)
    this.#children.push(child)
    return child
  }
}
