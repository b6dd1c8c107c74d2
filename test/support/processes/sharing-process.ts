/** Processes that share a member, each with the program `shared-member.ts`. */

import assert from 'node:assert/strict'
import { type ChildProcess, type ForkOptions, fork } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ClusterOptions } from 'folkmoot'
import { checkout } from '../checkout.ts'
import { eventually } from '../eventually.ts'
import { folderOf, LOAD_TOLERANT } from '../local.ts'
import type { Environment, SharingFunctions } from '../programs/shared-member.ts'
import { EventRule, type Violation } from '../simulated/event-rule.ts'
import { Calls, freeze, kill, killAtExit } from './child-process.ts'

const PROGRAM = join(import.meta.dirname, '../programs/shared-member.js')

export interface Scope {
  after(end: () => unknown): void
}

interface User {
  uid: number
  gid: number
}

/**
 * Some builds of Node.js 20 refuse `process.setuid()`. The user may read all files, because Node.js
 * and the checkout can be in the home directory of root.
 */
function asUser({ uid, gid }: User): ForkOptions {
  const ids = [`--reuid=${uid}`, `--regid=${gid}`, '--clear-groups']
  const capabilities = ['--inh-caps=+dac_read_search', '--ambient-caps=+dac_read_search']
  return { execPath: 'setpriv', execArgv: [...ids, ...capabilities, process.execPath] }
}

/** A folder in which processes find each other. It is removed after the test. */
export function shareFolder(t: Scope): string {
  return folderOf(t, 's-')
}

export class SharingProcess {
  readonly child: ChildProcess
  readonly call: Calls<SharingFunctions>['call']
  readonly #calls: Calls<SharingFunctions>

  private constructor(child: ChildProcess) {
    this.child = child
    this.#calls = new Calls(child, `process ${child.pid}`)
    this.call = (name, ...args) => this.#calls.call(name, ...args)
  }

  /** A process without a member. It is killed after the test if it still runs. */
  static async fork(t: Scope, user?: User): Promise<SharingProcess> {
    const child = fork(PROGRAM, [], { serialization: 'advanced', ...(user && asUser(user)) })
    killAtExit(child)
    t.after(() => kill(child))
    const started = new SharingProcess(child)
    await started.#calls.ready
    return started
  }

  static async start(t: Scope, options: ClusterOptions, environment?: Environment): Promise<SharingProcess> {
    const started = await SharingProcess.fork(t)
    await started.call('start', options, environment)
    return started
  }

  /** Waits until `connection` has this value. */
  async becomes(connection: string): Promise<void> {
    await eventually(
      `the connection is ${connection}`,
      async () => (await this.call('connection')) === connection,
    )
  }

  /** The events so far, without user events. */
  async notices(): Promise<string[]> {
    return (await this.call('heard')).filter((event) => !event.startsWith('user-event'))
  }

  /** Blocks the main thread until the returned function is called. */
  async block(t: Scope, sendsEvent = false): Promise<() => void> {
    const file = join(folderOf(t), 'unblock')
    await this.call('blockUntil', file, sendsEvent)
    return () => writeFileSync(file, '')
  }

  kill(): Promise<void> {
    return kill(this.child)
  }

  freeze(): Promise<void> {
    return freeze(this.child)
  }

  /** Leaves or drains, shuts down, and waits until the process has exited. */
  async end(how: 'leave' | 'drain' = 'leave'): Promise<void> {
    await this.call(how)
    await this.call('shutdown')
    const ended = once(this.child, 'exit')
    this.child.disconnect()
    await ended
  }
}

/** The processes that run a member. */
async function hostsAmong(processes: readonly SharingProcess[]): Promise<SharingProcess[]> {
  const runsMember = await Promise.all(processes.map((one) => one.call('runsMember')))
  return processes.filter((_, i) => runsMember[i])
}

/** Waits until exactly one of the processes runs a member. */
export function hostAmong(processes: readonly SharingProcess[]): Promise<SharingProcess> {
  return eventually('exactly one host process', async () => {
    const hosts = await hostsAmong(processes)
    return hosts.length === 1 && hosts[0]
  })
}

/** Starts the member `peer`, and returns the options of a share whose member `web` joins it. */
export async function peerAndShare(
  t: Scope,
  more: ClusterOptions = {},
): Promise<{ peer: SharingProcess; options: ClusterOptions & { share: string } }> {
  const common = { ...LOAD_TOLERANT, bind: '127.0.0.1:0', ...more }
  const peer = await SharingProcess.start(t, { ...common, nodeName: 'peer', threads: 'none' })
  const seeds = [await peer.call('address')]
  return { peer, options: { ...common, share: shareFolder(t), nodeName: 'web', seeds } }
}

/** Starts processes one after the other, and waits until they have joined. */
export async function joinedProcesses(
  t: Scope,
  count: number,
  options: ClusterOptions,
  environment?: Environment,
): Promise<SharingProcess[]> {
  const processes = await Promise.all(Array.from({ length: count }, () => SharingProcess.fork(t)))
  for (const one of processes) await one.call('start', options, environment)
  for (const one of processes)
    await eventually('both members', async () => (await one.call('members')).length > 1)
  return processes
}

/** Waits until the guarantee about events holds among these processes, which include all senders. */
export async function assertEventsDelivered(
  processes: readonly SharingProcess[],
  tolerated?: Violation['kind'],
): Promise<void> {
  const rule = new EventRule()
  const violations = () =>
    rule
      .violations()
      .filter(({ kind }) => kind !== tolerated)
      .map(({ kind, message }) => `${kind}: ${message}`)
  await eventually(
    () => violations().join('\n'),
    async () => {
      for (const one of processes) for (const record of await one.call('records')) rule.add(record)
      return violations().length === 0
    },
  )
}

/**
 * Installs the compiled sources in a directory, as another release. The version and the share
 * protocol are raised if `changes` names them.
 */
export function installBuild(
  directory: string,
  ...changes: ('version' | 'protocol')[]
): Required<Pick<Environment, 'entry'>> {
  const filter = (path: string) => !/\.(map|ts)$/.test(path)
  for (const part of ['src', 'workers', '_virtual'])
    cpSync(join(checkout, 'dist', part), join(directory, part), { recursive: true, filter })
  writeFileSync(join(directory, 'package.json'), '{ "type": "module" }')
  if (!existsSync(join(directory, 'node_modules')))
    symlinkSync(join(checkout, 'node_modules'), join(directory, 'node_modules'))
  const edits = {
    version: ['src/util/version.js', /(VERSION = "\d+\.\d+\.)/, '$19'],
    protocol: ['workers/share/handshake.js', /(PROTOCOL = )/, '$11000 + '],
  } as const
  for (const change of changes) {
    const [file, pattern, replacement] = edits[change]
    const code = readFileSync(join(directory, file), 'utf8')
    assert.match(code, pattern)
    writeFileSync(join(directory, file), code.replace(pattern, replacement))
  }
  return { entry: join(directory, 'src', 'index.js') }
}
