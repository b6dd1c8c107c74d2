/**
 * Agents as processes: Serf's, and those of this package in their place. Either command line can be
 * used with them. They end after the test.
 */

import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { checkout } from '../checkout.ts'
import { eventually } from '../eventually.ts'
import { folderOf } from '../local.ts'
import { freePort, freshIp } from '../networks/addresses.ts'
import { inNamespace, type Scope } from '../networks/virtual-network.ts'
import { IS_CI } from '../scale.ts'
import { isRunning, kill, killAtExit } from './child-process.ts'
import { namesWith, type TestMember } from './test-member.ts'

const isInstalled = spawnSync('serf', ['version']).error === undefined
const MISSING = 'no `serf` on this machine'

/** For the option `skip` of a test. In CI nothing is skipped, so that the test fails there. */
export const withoutSerf: string | false =
  isInstalled || IS_CI ? false : `${MISSING}: the tests against real agents were SKIPPED`

// Programs

/** CI runs the bundle that users get, which also starts faster. Elsewhere it may be stale. */
export const FOLKMOOT_CLI = join(checkout, IS_CI ? 'lib/folkmoot.js' : 'dist/src/cli/main.js')

/** The command line of Serf, of this checkout, or at a path. */
export type Program = 'serf' | 'folkmoot' | { path: string }

function commandOf(program: Program): string[] {
  if (program === 'serf') return ['serf']
  return [process.execPath, program === 'folkmoot' ? FOLKMOOT_CLI : program.path]
}

export interface RunOptions {
  env?: Record<string, string>
  /** The name of the network namespace in which it runs. */
  namespace?: string
  cwd?: string
}

function start(program: Program, args: readonly string[], { env, namespace, cwd }: RunOptions) {
  // Both command lines read these variables.
  const { SERF_RPC_ADDR: _addr, SERF_RPC_AUTH: _auth, ...rest } = process.env
  const [command, ...words] = [...inNamespace(namespace), ...commandOf(program), ...args]
  const child = spawn(command, words, { cwd, env: { ...rest, ...env }, stdio: ['ignore', 'pipe', 'pipe'] })
  killAtExit(child)
  return child
}

export interface Ran {
  stdout: string
  stderr: string
  exit: number | null
}

/** Runs a command until it ends. */
export async function run(program: Program, args: readonly string[], options: RunOptions = {}): Promise<Ran> {
  const child = start(program, args, options)
  let stdout = ''
  let stderr = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    stdout += text
  })
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr += text
  })
  const [exit] = await once(child, 'close')
  return { stdout, stderr, exit: typeof exit === 'number' ? exit : null }
}

/** A command that keeps running, and its output so far. */
export class Running {
  readonly child: ChildProcess
  output = ''
  /** Whether the process has exited, and all of its output has been read. */
  #isClosed = false

  constructor(program: Program, args: readonly string[], options: RunOptions = {}) {
    this.child = start(program, args, options)
    for (const stream of [this.child.stdout, this.child.stderr]) {
      stream?.setEncoding('utf8').on('data', (text: string) => {
        this.output += text
      })
    }
    this.child.once('close', () => {
      this.#isClosed = true
    })
    this.child.once('error', (error) => {
      this.output += `could not start: ${error.message}`
    })
  }

  get isRunning(): boolean {
    return isRunning(this.child)
  }

  /** Waits until the output has this text. */
  async prints(text: string, within = 60_000): Promise<void> {
    for (let waited = 0; !this.output.includes(text); waited += 25) {
      if (waited > within || this.#isClosed) throw new Error(`no «${text}» in:\n${this.output}`)
      await sleep(25)
    }
  }

  /** Waits for the exit and the last output, and returns the exit status. */
  async ended(within = 60_000): Promise<number | null> {
    await eventually(
      () => `the process exits after:\n${this.output}`,
      () => this.#isClosed,
      { within, every: 10 },
    )
    return this.child.exitCode
  }

  /** Kills the process, as a crash would end it. */
  kill(): Promise<void> {
    return kill(this.child)
  }
}

// Agents

/** A member as `serf members -detailed -format=json` prints it. */
export interface SerfMember {
  name: string
  /** `ip:port` */
  addr: string
  port: number
  tags: Record<string, string>
  status: 'alive' | 'leaving' | 'left' | 'failed'
  protocol: { min: number; max: number; version: number }
}

const PORT = 7946
/** The default address of an agent for commands. */
const DEFAULT_RPC = '127.0.0.1:7373'

export const RPC_TOKEN = 'open-sesame'

export interface AgentOptions extends RunOptions {
  /** `serf` if it is missing. */
  program?: Program
  name: string
  /**
   * On loopback the address to bind, or a new one if it is missing. In a namespace it is only given
   * if the agent must bind a single address.
   */
  ip?: string
  flags?: readonly string[]
  /** Its `rpc_auth`, which the key commands of a Folkmoot agent need. */
  token?: string
}

/** Settings for tests of members, with suitable defaults. */
export interface SerfOptions {
  name: string
  tags?: Record<string, string>
  /** Default `lan`, whose timeouts a busy machine meets. */
  profile?: 'lan' | 'wan' | 'local'
  /** Default on, as the agent has it. */
  compression?: 'on' | 'off'
  /** The `ip:port` to advertise instead of its own, such as that of a relay. */
  advertise?: string
  bind?: string
  /** A key in base64. */
  encrypt?: string
  snapshot?: string
  keyringFile?: string
  /** In the form of the flag `-event-handler`. */
  eventHandlers?: string[]
}

/** A running agent. Its methods use Serf's command line unless they say otherwise. */
export class SerfAgent extends Running implements TestMember {
  readonly program: Program
  readonly name: string
  readonly ip: string
  /** The gossip address as `ip:port`. */
  readonly address: string
  readonly rpc: string
  readonly token: string
  readonly #namespace: string

  private constructor(
    { program = 'serf', name, flags = [], env = {}, namespace = '', token = '' }: AgentOptions,
    address: string,
    rpc: string,
  ) {
    const own = rpc === DEFAULT_RPC ? [] : [`-rpc-addr=${rpc}`]
    const bind = address === '' ? [] : [`-bind=${address}`]
    // Serf neither needs nor accepts the flag.
    const trust = program !== 'serf' && namespace !== '' ? ['-trusted-network'] : []
    super(program, ['agent', `-node=${name}`, ...bind, ...own, ...trust, ...flags], { env, namespace })
    this.program = program
    this.name = name
    this.address = address
    this.ip = address.replace(/:\d+$/, '')
    this.rpc = rpc
    this.token = token
    this.#namespace = namespace
  }

  /**
   * Starts an agent with only these flags, its name and its addresses. It trusts the network of a
   * namespace, and is killed after the test.
   */
  static async run(t: Scope, options: AgentOptions): Promise<SerfAgent> {
    const { namespace = '', ip = namespace === '' ? freshIp() : '' } = options
    const rpc = namespace === '' ? `${ip}:${await freePort(ip)}` : DEFAULT_RPC
    const flags = [...(options.flags ?? []), ...tokenFlags(t, options.token)]
    return new SerfAgent({ ...options, flags }, ip === '' ? '' : `${ip}:${PORT}`, rpc).#started(t)
  }

  /** Starts a Serf agent on loopback with a detailed log. It is killed after the test. */
  static async start(t: Scope, { name, bind, ...options }: SerfOptions): Promise<SerfAgent> {
    if (!isInstalled) throw new Error(MISSING)
    const ip = freshIp()
    const address = bind ?? `${ip}:${await freePort(ip)}`
    const rpc = `${ip}:${await freePort(ip)}`
    return new SerfAgent({ name, flags: flagsOf(options) }, address, rpc).#started(t)
  }

  async #started(t: Scope): Promise<SerfAgent> {
    t.after(() => this.kill())
    await this.prints('Log data will now stream')
    return this
  }

  /** Runs a command of either command line with this agent. */
  command(program: Program, command: string, ...args: string[]): Promise<Ran> {
    return run(program, [command, `-rpc-addr=${this.rpc}`, ...args], {
      namespace: this.#namespace,
      env: { SERF_RPC_AUTH: this.token },
    })
  }

  async #serf(command: string, ...args: string[]): Promise<string> {
    const { stdout, stderr, exit } = await this.command('serf', command, ...args)
    if (exit !== 0) throw new Error(`serf ${command} ${args.join(' ')}: ${stdout}${stderr}`)
    return stdout
  }

  async members(): Promise<SerfMember[]> {
    const { members }: { members: SerfMember[] | null } = JSON.parse(
      await this.#serf('members', '-detailed', '-format=json'),
    )
    return members ?? []
  }

  async member(name: string): Promise<SerfMember | undefined> {
    return (await this.members()).find((member) => member.name === name)
  }

  async listed(status: SerfMember['status']): Promise<string[]> {
    return namesWith(await this.members(), status)
  }

  async lines(): Promise<string[]> {
    const members = await this.members()
    const addressOf = (addr: string) => addr.replace(/:\d+$/, '').replace(/[[\]]/g, '')
    return members.map(({ name, addr, status }) => `${name} ${addressOf(addr)} ${status}`).sort()
  }

  /** Waits until it lists `name` with `status`. */
  sees(name: string, status: SerfMember['status'], within = 60_000): Promise<SerfMember> {
    return this.shows(name, (member) => member?.status === status && member, within, `as ${status}`)
  }

  /**
   * Waits until `check` returns a value for its entry of `name`. Each look starts a process, so it
   * looks again only after a member event in the log, or after a second.
   */
  shows<Value>(
    name: string,
    check: (member: SerfMember | undefined) => Value | undefined | false,
    within = 60_000,
    what = 'as expected',
  ): Promise<Value> {
    let last = { at: Number.NEGATIVE_INFINITY, read: 0 }
    let member: SerfMember | undefined
    return eventually(
      () =>
        `${this.name} lists ${name} ${what}; it lists ${JSON.stringify(member)}\n${this.output.slice(-2_000)}`,
      async () => {
        if (performance.now() - last.at < 1_000 && !this.output.includes('EventMember', last.read))
          return false
        last = { at: performance.now(), read: this.output.length }
        member = await this.member(name)
        return check(member)
      },
      { within, every: 50 },
    )
  }

  async failures(): Promise<string[]> {
    return [...this.output.matchAll(/EventMemberFailed: (\S+)/g)].map(([, name]) => name)
  }

  /** Its log lines about name conflicts. */
  get conflicts(): string[] {
    return this.output.split('\n').filter((line) => /conflict/i.test(line))
  }

  async join(seeds: readonly string[]): Promise<void> {
    await this.#serf('join', ...seeds)
  }

  async event(name: string, payload: string, { coalesce }: { coalesce: boolean }): Promise<void> {
    await this.#serf('event', `-coalesce=${coalesce}`, name, payload)
  }

  /** `serf query` with its own flags: the members that acknowledged, and each response as text. */
  async query(
    ...args: string[]
  ): Promise<{ Acks: string[] | null; Responses: Record<string, string> | null }> {
    return JSON.parse(await this.#serf('query', '-format=json', ...args))
  }

  async forceLeave(name: string, { prune }: { prune: boolean }): Promise<void> {
    await this.#serf('force-leave', ...(prune ? ['-prune'] : []), name)
  }

  async setTag(key: string, value: string): Promise<void> {
    await this.#serf('tags', '-set', `${key}=${value}`)
  }

  async deleteTag(key: string): Promise<void> {
    await this.#serf('tags', '-delete', key)
  }

  /** The number of members that have each key. */
  async keys(): Promise<Record<string, number>> {
    // The command fails if one response is lost.
    const list = () => this.#serf('keys', '-list').catch(() => undefined)
    const text = await eventually(`all members tell ${this.name} their keys`, list, { within: 40_000 })
    const shown = text.matchAll(/(\S+=) +\[(\d+)\/\d+\]/g)
    return Object.fromEntries([...shown].map(([, key, count]) => [key, Number(count)]))
  }

  /**
   * Repeats a step of a key rotation until all members have confirmed it. Returns the
   * number of repetitions.
   */
  async changeKey(step: 'install' | 'use' | 'remove', key: string): Promise<number> {
    let attempts = 0
    await eventually(`all members ${step} a key for ${this.name}`, () => {
      attempts += 1
      return this.#serf('keys', `-${step}`, key).catch(() => undefined)
    })
    return attempts - 1
  }

  /** Leaves the cluster, and waits until the process has ended. */
  async leave(): Promise<void> {
    await this.#serf('leave')
    await this.ended()
  }

  /** Sends SIGINT as Ctrl-C does, at which the agent leaves the cluster. */
  async interrupt(): Promise<void> {
    this.child.kill('SIGINT')
    await this.ended()
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.child.kill(signal)
  }

  /** Follows its events, with the monitor of either command line, until the test ends. */
  async monitor(t: Scope, program: Program = 'serf', ...flags: string[]): Promise<Monitor> {
    const monitor = new Monitor(program, ['monitor', `-rpc-addr=${this.rpc}`, ...flags], {
      env: { SERF_RPC_AUTH: this.token },
    })
    t.after(() => monitor.kill())
    // The monitor subscribes to events and then to the log. After the first log line it has both.
    await eventually(`the monitor of ${this.name} is attached`, () => monitor.output.length > 0)
    return monitor
  }
}

/** Only a configuration file can set the token. */
function tokenFlags(t: Scope, token = ''): string[] {
  if (token === '') return []
  const file = join(folderOf(t), 'token.json')
  writeFileSync(file, JSON.stringify({ rpc_auth: token }))
  return [`-config-file=${file}`]
}

function flagsOf(options: Omit<SerfOptions, 'name' | 'bind'>): string[] {
  const { tags = {}, profile = 'lan', compression = 'on', eventHandlers = [], ...values } = options
  const { advertise, encrypt, snapshot, keyringFile } = values
  return [
    `-profile=${profile}`,
    '-log-level=debug',
    ...(advertise === undefined ? [] : [`-advertise=${advertise}`]),
    ...(snapshot === undefined ? [] : [`-snapshot=${snapshot}`]),
    ...(keyringFile === undefined ? [] : [`-keyring-file=${keyringFile}`]),
    ...(encrypt === undefined ? [] : [`-encrypt=${encrypt}`]),
    ...(compression === 'off' ? ['-disable-compression'] : []),
    ...Object.entries(tags).map(([key, value]) => `-tag=${key}=${value}`),
    ...eventHandlers.map((handler) => `-event-handler=${handler}`),
  ]
}

/** A user event as `monitor` prints it. */
export interface SeenEvent {
  name: string
  payload: string
  coalesce: boolean
}

const USER_EVENT_LINES = [/\tEvent: "user"\n/, /\tName: .*\n/, /\tPayload: .*\n/, /\tCoalesce: .*\n/]

/** Serf writes each field separately, so the output can end in the middle of an event. */
function isCompleteUserEvent(block: string): boolean {
  return USER_EVENT_LINES.every((line) => line.test(block))
}

/**
 * The output of `monitor`, read as it grows. The fields come in any order. Texts are quoted as in
 * Go, and payloads are lists of bytes in hex.
 *
 *     Event Info:
 *             Name: "deploy"
 *             Payload: []byte{0x76, 0x31}
 *             Coalesce: false
 *             Event: "user"
 */
export class Monitor extends Running {
  get userEvents(): SeenEvent[] {
    return this.output
      .split('Event Info:')
      .filter(isCompleteUserEvent)
      .map((block) => {
        const [, bytes = ''] = /Payload: (.*)/.exec(block) ?? []
        const payload = [...bytes.matchAll(/0x([0-9a-f]+)/g)].map(([, hex]) => Number.parseInt(hex, 16))
        return {
          name: /Name: "(.*)"/.exec(block)?.[1] ?? '',
          payload: Buffer.from(payload).toString(),
          coalesce: /Coalesce: true/.test(block),
        }
      })
  }

  sees(name: string, within = 60_000): Promise<SeenEvent> {
    return eventually(
      `the monitor shows event ${name}`,
      () => this.userEvents.find((event) => event.name === name),
      { within },
    )
  }
}
