/** Members in their own processes, whose user events are judged by `EventRule`. */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { join } from 'node:path'
import type { ClusterOptions } from 'folkmoot'
import { eventually } from './eventually.ts'
import { inNamespace, type Scope } from './networks/virtual-network.ts'
import { Calls, kill, killAtExit } from './processes/child-process.ts'
import type { JudgedFunctions } from './programs/judged-member.ts'
import { type EventRecord, EventRule } from './simulated/event-rule.ts'

const PROGRAM = join(import.meta.dirname, 'programs', 'judged-member.js')
const REPAIR_TIMEOUT_MS = 60_000

export interface JudgedOptions extends ClusterOptions {
  nodeName: string
  /** The network namespace in which the process runs. */
  namespace?: string
  /** The URL of the module to use. Default: this checkout. */
  library?: string
  /** The name of an event to send as soon as `Cluster.create()` has resolved. */
  announce?: string
}

export interface JudgedMember {
  readonly name: string
  readonly address: string
  readonly call: Calls<JudgedFunctions>['call']
}

export class JudgedProcesses {
  readonly #t: Scope
  readonly #rule = new EventRule()
  readonly #records: EventRecord[] = []
  readonly #members: JudgedMember[] = []

  constructor(t: Scope) {
    this.#t = t
  }

  /** Starts a member with a new name. Its process is killed after the test. */
  async start({
    namespace,
    library = 'folkmoot',
    announce = '',
    ...options
  }: JudgedOptions): Promise<JudgedMember> {
    const [execPath, ...execArgv] = [...inNamespace(namespace), process.execPath]
    const child = fork(PROGRAM, [library], { execPath, execArgv, serialization: 'advanced' })
    killAtExit(child)
    this.#t.after(() => kill(child))
    const calls = new Calls<JudgedFunctions>(child, options.nodeName)
    await calls.ready
    const address = await calls.call('start', { profile: 'lan', suspicionMult: 100, ...options }, announce)
    const member: JudgedMember = {
      name: options.nodeName,
      address,
      call: (name, ...args) => calls.call(name, ...args),
    }
    this.#members.push(member)
    return member
  }

  /** Waits until each member lists so many live ones. */
  async converge(count = this.#members.length): Promise<void> {
    for (const member of this.#members)
      await eventually(
        `${member.name} lists ${count} members`,
        async () => (await member.call('alive')) === count,
        {
          within: REPAIR_TIMEOUT_MS,
        },
      )
  }

  /** Waits until the rule holds, and fails if a member has reported a loss. */
  async judge(): Promise<void> {
    const messages = () => this.#rule.violations().map(({ kind, message }) => `${kind}: ${message}`)
    const holds = async () => {
      await this.#collect()
      return messages().length === 0
    }
    await eventually(() => messages().join('\n'), holds, { within: REPAIR_TIMEOUT_MS, every: 250 })
    assert.deepEqual(
      this.#records.filter(({ type }) => type === 'lost'),
      [],
    )
  }

  /** How many events with this name a member had delivered at the last `judge()`. */
  delivered({ name }: JudgedMember, eventName: string): number {
    return this.#records.filter(
      (record) =>
        record.process === name && record.type === 'delivered' && record.event.startsWith(`${eventName} `),
    ).length
  }

  async #collect(): Promise<void> {
    for (const member of this.#members) {
      for (const record of await member.call('takeRecords')) {
        this.#records.push(record)
        this.#rule.add(record)
      }
    }
  }
}
