/** The processes of one system in the benchmarks of objects. */
import { type ChildProcess, fork } from 'node:child_process'
import { Calls, type Functions, kill, killAtExit } from '../../test/support/processes/child-process.ts'
import { cpuOf } from '../../test/support/processes/process-cost.ts'
import { previousLibrary } from '../messaging/system.ts'
import type { MemberSetup, ObjectsFunctions } from './program.ts'

export type Build = 'Folkmoot' | 'previous'
export type Member = Calls<ObjectsFunctions>

export class Fleet {
  readonly #build: Build
  readonly #children = new Map<object, ChildProcess>()
  readonly #addresses = new Map<object, string>()
  #started = 0

  constructor(build: Build = 'Folkmoot') {
    this.#build = build
  }

  get cpuMicroseconds(): number {
    return [...this.#children.values()].reduce((sum, { pid = 0 }) => sum + cpuOf(pid), 0)
  }

  /** Starts a program of this folder. */
  async fork<Offered extends Functions>(program: string): Promise<Calls<Offered>> {
    const env = { ...process.env, ...(this.#build === 'previous' && { FOLKMOOT_LIBRARY: previousLibrary() }) }
    const options = { execArgv: ['--expose-gc'], env, serialization: 'advanced' as const }
    const child = fork(new URL(`./${program}.js`, import.meta.url), options)
    killAtExit(child)
    const calls = new Calls<Offered>(child, `${program} ${++this.#started}`)
    this.#children.set(calls, child)
    await calls.ready
    return calls
  }

  /** Starts a member, which joins the others. */
  async add(setup: Omit<MemberSetup, 'nodeName' | 'seeds'>): Promise<Member> {
    const member = await this.fork<ObjectsFunctions>('program')
    const place = { nodeName: `${setup.role}-${this.#started}`, seeds: [...this.#addresses.values()] }
    this.#addresses.set(member, await member.call('start', { ...setup, ...place }))
    return member
  }

  async remove(member: object): Promise<void> {
    const child = this.#children.get(member)
    this.#children.delete(member)
    this.#addresses.delete(member)
    if (child !== undefined) await kill(child)
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#children.keys()].map((member) => this.remove(member)))
  }
}

export async function withFleet<Result>(
  use: (fleet: Fleet) => Promise<Result>,
  build?: Build,
): Promise<Result> {
  const fleet = new Fleet(build)
  try {
    return await use(fleet)
  } finally {
    await fleet.stop()
  }
}
