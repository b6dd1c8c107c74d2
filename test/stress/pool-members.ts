/**
 * The members of a stress run: Folkmoot in a program, alone or with others, and agents of both
 * kinds. What they receive is written into the record.
 */

import { type ChildProcess, spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ClusterOptions } from 'folkmoot'
import type { RpcClient } from '../../src/agent/rpc/client.ts'
import { dialAgent } from '../../src/cli/connect.ts'
import { eventually } from '../support/eventually.ts'
import { inNamespace, type Machine } from '../support/networks/virtual-network.ts'
import { isRunning, kill, killAtExit, wallClock } from '../support/processes/child-process.ts'
import { MemberHost } from '../support/processes/member-host.ts'
import type { KeyStep, News } from '../support/processes/member-program.ts'
import { FOLKMOOT_CLI, RPC_TOKEN } from '../support/processes/serf-agent.ts'
import type { MemberKind, RunRecord } from './record.ts'

/** Settings that both kinds have. */
export interface MemberOptions {
  snapshot?: string
  keyringFile?: string
  profile?: 'lan' | 'local'
  /** Milliseconds after which failed and left members are forgotten. */
  forgetAfter?: number
  /** A configuration file with the same settings for an agent. */
  config?: string
}

export interface PoolMember {
  readonly name: string
  readonly kind: MemberKind
  readonly machine: Machine
  /** `ip:port` of its gossip. */
  readonly address: string
  readonly pid: number
  join(seeds: readonly string[]): Promise<void>
  /** The status of each member that it lists, by name. */
  view(): Promise<Record<string, string>>
  userEvent(name: string, payload: string): Promise<void>
  /** Gives the number of members that answered. */
  query(name: string): Promise<number>
  changeKey(step: KeyStep, key: string): Promise<void>
  /** On how many members each key is. */
  keys(): Promise<Record<string, number>>
  /** What it knows of the last changes of a member, as lines to read. */
  historyOf(name: string): Promise<string[]>
  /** Ends its process as a crash would. */
  kill(): Promise<void>
  /** Starts it again after `kill()`, with its files and without seeds. */
  restart(): Promise<void>
}

/** The prefix of fake and short-lived members, whose changes are not kept. */
export const FAKE_PREFIX = 'made-up-'
/** Numbered user events: `s-17`. */
export const EVENT = 's-'
/**
 * This hook runs in every thread of a Folkmoot process. On SIGUSR2 it collects garbage and reports
 * the remaining memory.
 */
const HOOK = new URL('../support/processes/thread-memory-hook.js', import.meta.url).href
const FLAGS = ['--expose-gc', '--import', HOOK]

/** The name under which the record keeps what a member receives. It differs after each restart. */
function lifeOf(name: string, restarts: number): string {
  return restarts === 0 ? name : `${name}, life ${restarts + 1}`
}

// Folkmoot in a program

/** A process for any number of members. */
export class HostProcess {
  readonly machine: Machine
  readonly #host: MemberHost
  /** The record name of each member. */
  readonly #lives: Map<string, string>

  private constructor(machine: Machine, host: MemberHost, lives: Map<string, string>) {
    this.machine = machine
    this.#host = host
    this.#lives = lives
  }

  static async start(machine: Machine, record: RunRecord): Promise<HostProcess> {
    const lives = new Map<string, string>()
    const onNews = ({ events, log }: News) => {
      for (const { by, level, text } of log) if (level === 'error') record.errors.push(`${by}: ${text}`)
      for (const { by, type, name, at } of events) {
        if (type === 'member-failed') record.failed({ who: name, by, at })
        if (type === 'user-event' && name.startsWith(EVENT))
          record.hear(lives.get(by) ?? by, Number(name.slice(EVENT.length)))
      }
    }
    return new HostProcess(machine, await MemberHost.start(onNews, machine.namespace, FLAGS), lives)
  }

  get pid(): number {
    return this.#host.pid
  }

  get call(): MemberHost['call'] {
    return this.#host.call
  }

  /** Gives the address of the new member. */
  async add(options: ClusterOptions & { nodeName: string }, life: string): Promise<string> {
    this.#lives.set(options.nodeName, life)
    const address = await this.call('start', options)
    await this.call('keepHistory', options.nodeName, FAKE_PREFIX)
    return address
  }

  kill(): Promise<void> {
    return this.#host.kill()
  }
}

export class FolkmootMember implements PoolMember {
  readonly kind = 'folkmoot'
  readonly name: string
  readonly machine: Machine
  address = ''
  readonly #options: ClusterOptions
  readonly #record: RunRecord
  #host: HostProcess
  #restarts: number

  private constructor(
    name: string,
    host: HostProcess,
    options: ClusterOptions,
    record: RunRecord,
    restarts: number,
  ) {
    this.name = name
    this.machine = host.machine
    this.#host = host
    this.#options = options
    this.#record = record
    this.#restarts = restarts
  }

  /** Starts a member in a process of its own. */
  static async start(
    name: string,
    machine: Machine,
    options: MemberOptions,
    record: RunRecord,
  ): Promise<FolkmootMember> {
    const host = await HostProcess.start(machine, record)
    return FolkmootMember.in(host, name, record, { ...clusterOptions(options), bind: `${machine.ip}:7946` })
  }

  /**
   * Starts a member in a running process. `restarts` is the number of earlier members
   * with this name.
   */
  static async in(
    host: HostProcess,
    name: string,
    record: RunRecord,
    options: ClusterOptions,
    restarts = 0,
  ): Promise<FolkmootMember> {
    const member = new FolkmootMember(name, host, options, record, restarts)
    await member.#begin()
    return member
  }

  get pid(): number {
    return this.#host.pid
  }

  get life(): string {
    return lifeOf(this.name, this.#restarts)
  }

  async join(seeds: readonly string[]): Promise<void> {
    await this.#host.call('join', this.name, seeds)
  }

  async view(): Promise<Record<string, string>> {
    const members = await this.#host.call('members', this.name)
    return Object.fromEntries(members.map(({ name, status }) => [name, status]))
  }

  async userEvent(name: string, payload: string): Promise<void> {
    await this.#host.call('userEvent', this.name, name, payload)
  }

  query(name: string): Promise<number> {
    return this.#host.call('query', this.name, name)
  }

  async changeKey(step: KeyStep, key: string): Promise<void> {
    await this.#host.call('changeKey', this.name, step, key)
  }

  keys(): Promise<Record<string, number>> {
    return this.#host.call('keys', this.name)
  }

  async counters(): Promise<Record<string, number>> {
    const { detector, gossip, dispatch } = await this.#host.call('stats', this.name)
    return { ...dispatch, ...gossip, ...detector }
  }

  historyOf(name: string): Promise<string[]> {
    return this.#host.call('historyOf', this.name, name)
  }

  /** Begins to read events and stops after the first. */
  async stopReading(): Promise<void> {
    await this.#host.call('stopReading', this.name)
  }

  /** Reads on, and gives the number of events that were dropped. */
  droppedEvents(): Promise<number> {
    return this.#host.call('droppedEvents', this.name)
  }

  /** Sends events from within its process, which all members only count. Returns their number. */
  flood(perSecond: number, duration: number): Promise<number> {
    return this.#host.call('flood', this.name, perSecond, duration)
  }

  /** The numbers of user events that it has received, and that it has reported as lost. */
  eventCounts(): Promise<{ received: number; lost: number }> {
    return this.#host.call('eventCounts', this.name)
  }

  /** Ends the member and leaves its process to others. */
  async end(how: 'leave' | 'shutdown'): Promise<void> {
    await this.#host.call('end', this.name, how)
  }

  kill(): Promise<void> {
    return this.#host.kill()
  }

  async restart(): Promise<void> {
    this.#restarts += 1
    this.#host = await HostProcess.start(this.machine, this.#record)
    await this.#begin()
  }

  async #begin(): Promise<void> {
    this.address = await this.#host.add({ ...this.#options, nodeName: this.name }, this.life)
  }
}

function clusterOptions({
  snapshot,
  keyringFile,
  profile = 'lan',
  forgetAfter,
}: MemberOptions): ClusterOptions {
  return {
    profile,
    ...(snapshot === undefined ? {} : { snapshotPath: snapshot }),
    ...(keyringFile === undefined ? {} : { keyringFile }),
    ...(forgetAfter === undefined ? {} : { tombstoneTimeout: forgetAfter, reconnectTimeout: forgetAfter }),
  }
}

// Agents

const PORT = 7946
const RPC_PORT = 7373
const START_TIMEOUT = 20_000
const SECOND = 1_000_000_000
/** Lines about members that are kept for `historyOf`. */
const KEPT_LINES = 400
const ABOUT_MEMBERS = /Suspect|Refuting|Marking|EventMember|Was able to|Failed ping/

/**
 * An agent, asked over RPC. Its log is read line by line and not kept, since a run can take hours.
 */
export class AgentMember implements PoolMember {
  readonly name: string
  readonly kind: MemberKind
  readonly machine: Machine
  /** Calls of `userEvent()` that the agent has not answered yet. */
  pendingEvents = 0
  readonly #options: MemberOptions
  readonly #record: RunRecord
  readonly #lines: string[] = []
  #child: ChildProcess
  #client: RpcClient | undefined
  #restarts = 0

  private constructor(
    kind: MemberKind,
    name: string,
    machine: Machine,
    options: MemberOptions,
    record: RunRecord,
  ) {
    this.kind = kind
    this.name = name
    this.machine = machine
    this.#options = options
    this.#record = record
    this.#child = this.#spawn()
  }

  /** Resolves when its RPC answers. */
  static async start(
    kind: MemberKind,
    name: string,
    machine: Machine,
    options: MemberOptions,
    record: RunRecord,
  ): Promise<AgentMember> {
    const agent = new AgentMember(kind, name, machine, options, record)
    agent.#client = await agent.#connect()
    return agent
  }

  get address(): string {
    return `${this.machine.ip}:${PORT}`
  }

  get rpc(): string {
    return `${this.machine.ip}:${RPC_PORT}`
  }

  get pid(): number {
    return this.#child.pid ?? 0
  }

  async join(seeds: readonly string[]): Promise<void> {
    const reached = await this.#rpc().call('join', { existing: [...seeds], replay: false })
    if (reached === 0) throw new Error(`${this.name} reached none of ${seeds}`)
  }

  async view(): Promise<Record<string, string>> {
    return Object.fromEntries((await this.#rpc().call('members')).map(({ name, status }) => [name, status]))
  }

  async userEvent(name: string, payload: string): Promise<void> {
    this.pendingEvents += 1
    try {
      await this.#rpc().call('event', { name, payload: Buffer.from(payload), coalesce: false })
    } finally {
      this.pendingEvents -= 1
    }
  }

  /** Agents without handlers do not respond, so this counts acknowledgements. */
  async query(name: string): Promise<number> {
    const { pushed } = await this.#rpc().query({
      filterNodes: null,
      filterTags: null,
      requestAck: true,
      relayFactor: 0,
      timeout: 2 * SECOND,
      name,
      payload: null,
    })
    let acks = 0
    for await (const { type } of pushed) if (type === 'ack') acks += 1
    return acks
  }

  async changeKey(step: KeyStep, key: string): Promise<void> {
    await this.#rpc().call(`${step}-key`, key)
  }

  async keys(): Promise<Record<string, number>> {
    return Object.fromEntries((await this.#rpc().call('list-keys')).keys ?? [])
  }

  async historyOf(name: string): Promise<string[]> {
    // The line about a refutation names only the accuser.
    return this.#lines.filter((line) => line.includes(name) || (name === this.name && /Refuting/.test(line)))
  }

  async kill(): Promise<void> {
    this.#client?.close()
    await kill(this.#child)
  }

  /** Waits until its process has exited by itself, as after a leave. */
  async exited(): Promise<void> {
    await eventually(`${this.name} exits`, () => !isRunning(this.#child))
    this.#client?.close()
  }

  async restart(): Promise<void> {
    this.#restarts += 1
    this.#child = this.#spawn()
    this.#client = await this.#connect()
  }

  /** Key commands need a token, so an agent with keys has one. */
  get token(): string {
    return this.#options.keyringFile === undefined ? '' : RPC_TOKEN
  }

  #rpc(): RpcClient {
    if (this.#client === undefined) throw new Error(`${this.name} does not run`)
    return this.#client
  }

  #spawn(): ChildProcess {
    const { snapshot, keyringFile, profile = 'lan', config } = this.#options
    const flags = [
      `-node=${this.name}`,
      `-bind=${this.address}`,
      `-rpc-addr=${this.rpc}`,
      `-profile=${profile}`,
      ...(this.kind === 'serf' ? [] : ['-trusted-network']),
      ...(snapshot === undefined ? [] : [`-snapshot=${snapshot}`]),
      ...(keyringFile === undefined ? [] : [`-keyring-file=${keyringFile}`]),
      ...(config === undefined ? [] : [`-config-file=${config}`]),
    ]
    if (this.token !== '') {
      const file = `${keyringFile}.token.json`
      writeFileSync(file, JSON.stringify({ rpc_auth: this.token }))
      flags.push(`-config-file=${file}`)
    }
    const program = this.kind === 'serf' ? ['serf'] : [process.execPath, ...FLAGS, FOLKMOOT_CLI]
    const [command, ...args] = [...inNamespace(this.machine.namespace), ...program, 'agent', ...flags]
    const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'pipe'] })
    killAtExit(child)
    const life = lifeOf(this.name, this.#restarts)
    for (const stream of [child.stdout, child.stderr]) {
      createInterface({ input: stream }).on('line', (line) => this.#read(life, line))
    }
    return child
  }

  #read(life: string, line: string): void {
    if (ABOUT_MEMBERS.test(line)) this.#lines.push(line)
    if (this.#lines.length > KEPT_LINES) this.#lines.shift()
    const failed = /EventMemberFailed: (\S+)/.exec(line)
    if (failed !== null) {
      const [, who] = failed
      const cause = this.#lines.slice(0, -1).findLast((earlier) => earlier.includes(` ${who} `))
      const isUnconfirmed = cause?.includes('suspect timeout reached (0 peer confirmations)') === true
      this.#record.failed({ who, by: this.name, at: wallClock(), isUnconfirmed })
    }
    const received = /Received event: user-event: s-(\d+)/.exec(line)
    if (received !== null) this.#record.hear(life, Number(received[1]))
  }

  async #connect(): Promise<RpcClient> {
    const endsAt = performance.now() + START_TIMEOUT
    for (;;) {
      try {
        return await dialAgent(this.rpc, this.token)
      } catch (error) {
        if (performance.now() > endsAt || !isRunning(this.#child)) throw error
        await sleep(50)
      }
    }
  }
}
