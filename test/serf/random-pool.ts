/**
 * Three Serf agents and three members in one encrypted cluster, each with a snapshot and a
 * keyring file. It records the user events that each receives, reported failures, and packets
 * that could not be decrypted, from the start to the end and across restarts. Other members
 * and agents can join.
 */

import { randomBytes } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { Cluster, type ClusterOptions } from 'folkmoot'
import { eventually } from '../helpers/eventually.ts'
import { folderOf } from '../helpers/local.ts'
import { freePort, freshIp } from '../helpers/networks/addresses.ts'
import { addressOf } from '../helpers/processes/pool.ts'
import { SerfAgent } from '../helpers/processes/serf-agent.ts'

export type Scope = Pick<TestContext, 'after'>

export const keyOf = () => randomBytes(32).toString('base64')

/** The counters of packets and streams that no key could decrypt. */
const UNDECRYPTED = [
  'drop.decrypt',
  'drop.stream-decrypt',
  'drop.stream-encrypted',
  'drop.stream-unencrypted',
]
/** The log lines of an agent about such packets. */
const UNDECRYPTED_BY_AGENT = /\[(?:ERR|WARN)\].*crypt/gi
const FAILED_BY_AGENT = /EventMemberFailed: (\S+)/g
/** Within this time all members must agree. */
const WITHIN = 60_000

export class MixedPool {
  readonly agents: SerfAgent[] = []
  readonly ours: Cluster[] = []
  /** The key of the cluster. */
  key = keyOf()
  readonly #scope: Scope
  readonly #folder: string
  /** Every agent that ever ran, for its log. */
  readonly #agentsEver: SerfAgent[] = []
  /** The names of the user events that each member has received, in order. */
  readonly #received = new Map<string, string[]>()
  readonly #failed: string[] = []
  #unopenedBefore = 0

  private constructor(scope: Scope, folder: string) {
    this.#scope = scope
    this.#folder = folder
  }

  /** Starts the six members, and resolves when each lists all others. */
  static async start(scope: Scope): Promise<MixedPool> {
    const folder = folderOf(scope)
    const pool = new MixedPool(scope, folder)
    const [agents, ours] = await Promise.all([
      Promise.all(['agent-1', 'agent-2', 'agent-3'].map((name) => pool.agent(name))),
      Promise.all(['folk-1', 'folk-2', 'folk-3'].map((name) => pool.member(name, { threads: 'one' }))),
    ])
    pool.agents.push(...agents)
    pool.ours.push(...ours)
    const [first, ...others] = agents
    await Promise.all(others.map((agent) => agent.join([first.address])))
    await Promise.all(ours.map((member) => member.join([first.address])))
    for (const name of pool.names) await pool.allSee(name, 'alive')
    return pool
  }

  get names(): string[] {
    return [...this.agents.map(({ name }) => name), ...this.ours.map((member) => member.localMember().name)]
  }

  /**
   * A Serf agent that has not joined yet. It records the user events that it receives, and
   * answers `who` and `echo`.
   */
  async agent(name: string, bind?: string): Promise<SerfAgent> {
    const keyringFile = this.#ring(name)
    const place = bind ?? `${freshIp()}`
    const agent = await SerfAgent.start(this.#scope, {
      name,
      // The profile `local` sends a leave too seldom: one in ten members of a small
      // cluster would miss it.
      profile: 'lan',
      bind: place.includes(':') ? place : `${place}:${await freePort(place)}`,
      snapshot: this.snapshotOf(name),
      keyringFile,
      tags: { kind: 'agent', number: name.replace(/\D/g, '') },
      eventHandlers: [
        `user=echo "$SERF_USER_EVENT" >> ${this.#heardFile(name)}`,
        'query:who=echo $SERF_SELF_NAME',
        'query:echo=wc -c',
      ],
    })
    this.#agentsEver.push(agent)
    return agent
  }

  /** An agent with a taken name, and without files. */
  async rivalAgent(name: string): Promise<SerfAgent> {
    const rival = await SerfAgent.start(this.#scope, { name, profile: 'lan', encrypt: this.key })
    this.#agentsEver.push(rival)
    return rival
  }

  /** A member with a taken name, and without files. */
  async rivalOfOurs(nodeName: string): Promise<Cluster> {
    const rival = await Cluster.create({
      nodeName,
      bind: `${freshIp()}:0`,
      threads: 'none',
      encryptionKeys: [this.key],
      deadNodeReclaimTime: 0,
    })
    this.#scope.after(() => rival.shutdown())
    return rival
  }

  /** A member that has not joined yet, and answers as agents do. */
  async member(nodeName: string, options: ClusterOptions = {}): Promise<Cluster> {
    const member = await Cluster.create({
      nodeName,
      bind: `${freshIp()}:0`,
      threads: 'none',
      // A push/pull each second brings what gossip has missed.
      pushPullInterval: 1_000,
      tags: { kind: 'folk', number: nodeName.replace(/\D/g, '') },
      snapshotPath: this.snapshotOf(nodeName),
      keyringFile: this.#ring(nodeName),
      encryptionKeys: this.keysOf(nodeName),
      ...options,
    })
    this.#scope.after(() => member.shutdown())
    member.on('query', ({ name, payload, respond }) =>
      respond(name === 'echo' ? `${payload.length}` : nodeName),
    )
    member.on('member-failed', ({ members }) => {
      this.#failed.push(...members.map(({ name }) => `${name} by ${nodeName}`))
    })
    const received = this.#received.get(nodeName) ?? []
    this.#received.set(nodeName, received)
    member.on('user-event', ({ name }) => received.push(name))
    return member
  }

  snapshotOf(name: string): string {
    return join(this.#folder, `${name}.snapshot`)
  }

  keysOf(name: string): string[] {
    return JSON.parse(readFileSync(this.#ring(name), 'utf8'))
  }

  /** The path of the keyring file. A new member gets a file with the key of the cluster. */
  #ring(name: string): string {
    const path = join(this.#folder, `${name}.keys`)
    if (!existsSync(path)) writeFileSync(path, JSON.stringify([this.key]))
    return path
  }

  #heardFile(name: string): string {
    return join(this.#folder, `${name}.heard`)
  }

  /** The names of the user events that a member has received, in order and across restarts. */
  heardBy(name: string): readonly string[] {
    const file = this.#heardFile(name)
    const ours = this.#received.get(name)
    if (ours !== undefined) return ours
    return existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1) : []
  }

  /** Waits until all six members have received these user events. */
  async allHear(events: readonly string[]): Promise<void> {
    for (const name of this.names) {
      const missing = () => events.filter((event) => !this.heardBy(name).includes(event))
      await eventually(`${name} hears all of ${events.length} events`, () => missing().length === 0, {
        within: WITHIN,
      })
    }
  }

  async allSee(name: string, status: 'alive' | 'failed' | 'left', within = WITHIN): Promise<void> {
    const sees = (views: (string | undefined)[]) => views.every((view) => view === status)
    await eventually(`all see ${name} ${status}`, async () => sees(await this.#views(name)), { within })
  }

  /** Waits until no member lists this one. */
  async allForget(name: string): Promise<void> {
    const isGone = (views: (string | undefined)[]) => views.every((view) => view === undefined)
    await eventually(`${name} is forgotten by all`, async () => isGone(await this.#views(name)), {
      within: WITHIN,
    })
  }

  /**
   * The status of a member in the list of each of the six; `down` for an agent that is restarting.
   */
  async #views(name: string): Promise<(string | undefined)[]> {
    const status = (agent: SerfAgent) =>
      agent.member(name).then(
        (member) => member?.status,
        () => 'down',
      )
    return [
      ...this.ours.map((member) => member.member(name)?.status),
      ...(await Promise.all(this.agents.map(status))),
    ]
  }

  /** Kills an agent, and starts it again from its files. */
  async restartAgent(index: number): Promise<void> {
    const { name, address } = this.agents[index]
    await this.agents[index].kill()
    this.agents[index] = await this.agent(name, address)
  }

  /** Ends a member without a leave, and starts it again from its files. */
  async restartOurs(index: number): Promise<void> {
    const { name } = this.ours[index].localMember()
    const bind = addressOf(this.ours[index])
    this.#unopenedBefore += await unopenedBy(this.ours[index])
    await this.ours[index].shutdown()
    this.ours[index] = await this.member(name, { bind, threads: 'one' })
  }

  /** `NAME by OBSERVER` for every failure that any member has reported. */
  get failures(): string[] {
    const byAgents = this.#agentsEver.flatMap(({ name, output }) =>
      [...output.matchAll(FAILED_BY_AGENT)].map(([, who]) => `${who} by ${name}`),
    )
    return [...this.#failed, ...byAgents]
  }

  /**
   * The number of packets and streams that could not be decrypted since the start, for each kind.
   */
  async unopened(): Promise<{ ours: number; agents: number }> {
    const counts = await Promise.all(this.ours.map(unopenedBy))
    const lines = this.#agentsEver.map(({ output }) => [...output.matchAll(UNDECRYPTED_BY_AGENT)].length)
    const sum = (numbers: number[]) => numbers.reduce((total, number) => total + number, 0)
    return { ours: sum(counts) + this.#unopenedBefore, agents: sum(lines) }
  }
}

async function unopenedBy(member: Cluster): Promise<number> {
  const { detector, gossip } = await member.stats()
  const count = (counters: Readonly<Record<string, number>>, name: string) => counters[name] ?? 0
  return UNDECRYPTED.reduce((sum, name) => sum + count(detector, name) + count(gossip, name), 0)
}
