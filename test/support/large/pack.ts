/**
 * A pack is a process with one or more members of Folkmoot, or of Serf's Go library. Both programs
 * take `NAME@IP@TAGS` for each member as arguments, and end with their input. The tags are JSON.
 *
 *     input:   start NAME IP TAGS           join NAME ADDRESS
 *              leave NAME                   event NAME EVENT
 *     output:  ready - - TIME               started|joined NAME yes|no TIME
 *              event NAME EVENT TIME        alive|failed|left NAME OTHER TIME
 *
 * Folkmoot's program also takes `stop NAME`, and with a cuttable network `cut - IP,...` and `heal`.
 * It reads its options from the variable PACK_OPTIONS, and Serf's its key from GOSSIP_KEY.
 * The output is batched, so each line has the time of the wall clock in milliseconds.
 */
import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import type { ClusterOptions } from '../../../src/options/options.ts'
import { goProgram } from '../measured/serf-library-process.ts'
import { kill, killAtExit } from '../processes/child-process.ts'
import { releasedLibrary } from '../released.ts'
import type { Identity } from './identities.ts'

/** `previous` is the previous release of Folkmoot. */
export type Kind = 'Folkmoot' | 'Serf' | 'previous'

export interface Member extends Identity {
  /** Its index in the cluster. */
  readonly number: number
  readonly ip: string
  readonly kind: Kind
}

/** What can partition a cluster: the kernel's firewall, which needs root, or the members' transport. */
export type Cutter = 'firewall' | 'transport' | 'none'

export interface PackSetup {
  cutter: Cutter
  /** Serf's members get only the first key, which is in base64. */
  options: ClusterOptions
}

/** The machine has refused or ended a process, which says nothing about the system in it. */
export class MachineLimit extends Error {}

export type OnLine = (kind: string, observer: string, subject: string, at: number) => void

/** The firewall finds the connections of a pack by its group ID. */
let lastGid = 40_000

export const membersOf = (packs: readonly Pack[]): Member[] => packs.flatMap(({ members }) => members)

export class Pack {
  readonly kind: Kind
  members: readonly Member[]
  readonly gid: number | undefined
  /** Why the process has ended, unless `kill()` has ended it. */
  failure: Error | undefined
  readonly #child: ChildProcessByStdio<Writable, Readable, null>
  readonly #ready: Promise<void>
  /** Receives the result of each member's last order, by its name. */
  readonly #results = new Map<string, (isDone: boolean) => void>()

  private constructor(
    members: readonly Member[],
    [program, ...args]: string[],
    { cutter, options }: PackSetup,
    onLine: OnLine,
  ) {
    const [{ kind }] = members
    this.kind = kind
    this.gid = cutter === 'firewall' ? ++lastGid : undefined
    this.members = members
    const addresses = members.map(({ name, ip, tags }) => `${name}@${ip}@${JSON.stringify(tags)}`)
    const child = spawn(program, [...args, ...addresses], {
      gid: this.gid,
      env: {
        ...process.env,
        PACK_IS_CUTTABLE: String(cutter === 'transport'),
        PACK_OPTIONS: JSON.stringify(options),
        GOSSIP_KEY: String(options.encryptionKeys?.[0] ?? ''),
        ...(kind === 'previous' && { FOLKMOOT_LIBRARY: releasedLibrary() }),
      },
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    this.#child = child
    killAtExit(child)
    // An order may be on its way when the process is killed.
    child.stdin.on('error', () => undefined)
    this.#ready = new Promise((resolve, reject) => {
      child.once('error', ({ message }) =>
        reject(new MachineLimit(`this machine could not start a process of ${kind}: ${message}`)),
      )
      child.once('exit', (code, signal) => {
        const ended = `a process of ${kind} ended with ${signal ?? `status ${code}`}`
        if (child.killed) return reject(new Error(ended))
        // The kernel sends the first signal when memory runs out, and V8 the second.
        const isMemory = signal === 'SIGKILL' || signal === 'SIGABRT'
        this.failure = isMemory
          ? new MachineLimit(`${ended}, probably because this machine ran out of memory`)
          : new Error(ended)
        reject(isMemory ? this.failure : new MachineLimit(`${ended} before its members were listening`))
      })
      createInterface({ input: child.stdout }).on('line', (line) => {
        const [type, observer, subject, at] = line.split(' ')
        if (type === 'ready') resolve()
        else if (type === 'started' || type === 'joined') this.#results.get(observer)?.(subject === 'yes')
        else if (at !== undefined) onLine(type, observer, subject, Number(at))
      })
    })
  }

  /** All members must be of one kind. */
  static async start(members: readonly Member[], setup: PackSetup, onLine: OnLine): Promise<Pack> {
    const command =
      members[0].kind === 'Serf'
        ? [await goProgram('pack/main.go')]
        : [process.execPath, join(import.meta.dirname, 'pack-program.js')]
    const pack = new Pack(members, command, setup, onLine)
    await pack.#ready
    return pack
  }

  get pid(): number {
    return this.#child.pid ?? 0
  }

  /** Resolves with whether the join has succeeded. A member can have one join at a time. */
  join({ name }: Member, { ip }: Member): Promise<boolean> {
    return this.#ask('join', name, `${ip}:7946`)
  }

  /** Starts one more member in this process. */
  async add(member: Member): Promise<void> {
    this.members = [...this.members, member]
    await this.#ask('start', member.name, `${member.ip} ${JSON.stringify(member.tags)}`)
  }

  /** The member shuts down, after it has left the cluster or without a word. */
  end(member: Member, how: 'leave' | 'stop'): void {
    this.members = this.members.filter((other) => other !== member)
    this.#child.stdin.write(`${how} ${member.name}\n`)
  }

  /** Cuts the transport to these members. Returns the function that ends this. */
  cutFrom(others: readonly Member[]): () => void {
    this.#child.stdin.write(`cut - ${others.map(({ ip }) => ip)}\n`)
    return () => this.#child.stdin.write('heal\n')
  }

  /** Its first member sends a user event. */
  userEvent(name: string): void {
    this.#child.stdin.write(`event ${this.members[0].name} ${name}\n`)
  }

  /** The process answers nothing from now on, and closes no connection. */
  freeze(): void {
    this.#child.kill('SIGSTOP')
  }

  kill(): Promise<void> {
    return kill(this.#child)
  }

  #ask(order: 'start' | 'join', name: string, details: string): Promise<boolean> {
    this.#child.stdin.write(`${order} ${name} ${details}\n`)
    return new Promise((resolve) => this.#results.set(name, resolve))
  }
}
