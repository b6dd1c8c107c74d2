/** Members in their own processes, so that a test can kill them or block their main thread. */
import type { ClusterOptions, MemberPath, Stats } from 'folkmoot'
import type { Finding } from '../../../src/agent/commands/doctor.ts'
import type { Scope } from '../networks/virtual-network.ts'
import type { Work } from './busy-thread.ts'
import { MemberHost } from './member-host.ts'
import type { HeardEvent, ListedMember, LogLine, News } from './member-program.ts'
import { namesWith, type TestMember } from './test-member.ts'

export { MemberHost }

export interface MemberProcessOptions extends ClusterOptions {
  nodeName: string
  /** The name of the network namespace in which it runs. */
  namespace?: string
}

/** A process with one member. */
export class MemberProcess implements TestMember {
  readonly name: string
  /** The gossip address as `ip:port`. */
  readonly address: string
  /** The events that its listeners have received so far. */
  readonly events: readonly HeardEvent[]
  readonly log: readonly LogLine[]
  readonly #host: MemberHost

  private constructor(name: string, address: string, host: MemberHost, { events, log }: News) {
    this.name = name
    this.address = address
    this.#host = host
    this.events = events
    this.log = log
  }

  /** Starts a member. Its process is killed after the test if it still runs. */
  static async start(t: Scope, { namespace, ...options }: MemberProcessOptions): Promise<MemberProcess> {
    const all: News = { events: [], log: [] }
    const keep = ({ events, log }: News) => {
      all.events.push(...events)
      all.log.push(...log)
    }
    const host = await MemberHost.start(keep, namespace)
    t.after(() => host.kill())
    const address = await host.call('start', options)
    return new MemberProcess(options.nodeName, address, host, all)
  }

  /** Rejects as `Cluster.join()` does, with the same `code` and `reason`. */
  join(seeds: readonly string[]): Promise<void> {
    return this.#host.call('join', this.name, seeds)
  }

  /**
   * The members that it lists. When the promise resolves, `events` and `log` have what its listeners
   * and its logger have received. The list can show a change before the listeners get its event.
   */
  members(): Promise<ListedMember[]> {
    return this.#host.call('members', this.name)
  }

  async listed(status: ListedMember['status']): Promise<string[]> {
    return namesWith(await this.members(), status)
  }

  async lines(): Promise<string[]> {
    const members = await this.members()
    return members.map(({ name, address, status }) => `${name} ${address} ${status}`).sort()
  }

  async failures(): Promise<string[]> {
    await this.members()
    return this.events.filter(({ type }) => type === 'member-failed').map(({ name }) => name)
  }

  stats(): Promise<Stats> {
    return this.#host.call('stats', this.name)
  }

  paths(): Promise<MemberPath[]> {
    return this.#host.call('paths', this.name)
  }

  diagnose(): Promise<Finding[]> {
    return this.#host.call('diagnose', this.name)
  }

  /** Keeps its main thread busy. Resolves when the thread is free again. */
  work(kind: Work, duration: number): Promise<void> {
    return this.#host.call('work', kind, duration)
  }

  /** Blocks its main thread and the threads of libuv. Returns the function that frees them. */
  hang(): () => Promise<void> {
    return this.#host.hang()
  }

  /** Leaves and shuts down, and waits until the process has ended by itself. */
  async leave(): Promise<void> {
    await this.#host.call('end', this.name, 'leave')
    await this.#host.end()
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#host.signal(signal)
  }

  /** Kills the process, as a crash would end it. */
  kill(): Promise<void> {
    return this.#host.kill()
  }
}
