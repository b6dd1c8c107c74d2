/** The processes of a run: it starts, stops and pauses them, and records what they cannot record themselves. */
import { type ChildProcess, fork } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../support/eventually.ts'
import { freePort, freshIp } from '../../support/networks/addresses.ts'
import { Calls, freeze, kill, killAtExit } from '../../support/processes/child-process.ts'
import type { Build, Controls } from './application.ts'
import { Journal, now } from './journal.ts'

const PROGRAM = new URL('./application.js', import.meta.url)
const SHARED_MEMBER = 'shared'
const PUBLISH_BY_NAME = ['web-2', 'web-3']
const RELEASE_POLL_MS = 20
const KEY = Buffer.alloc(32, 'deployment').toString('base64')

export interface DeploymentOptions {
  build: Build
  /** An empty folder for the journals and the sockets of the share. */
  folder: string
  hasKeys: boolean
  /** Whether one of the members has two processes. */
  hasShare: boolean
  callsOwners: boolean
}

interface Loaded {
  child: ChildProcess
  calls: Calls<Controls>
}

export interface Instance extends Loaded {
  label: string
  processId: number
}

/** The place of one process, which a successor takes over. */
export interface Slot {
  readonly member: string
  readonly isShared: boolean
  port: number
  instance: Instance
}

export class Deployment {
  readonly slots: Slot[] = []
  readonly #options: DeploymentOptions
  readonly #journal: Journal
  readonly #ip = freshIp()
  readonly #members: readonly string[]
  /** The children that should be running, with their labels once they have started. */
  readonly #children = new Map<ChildProcess, string | undefined>()
  /** The next process is loaded in advance, so that its port opens while callers still list its predecessor. */
  #spare: Promise<Loaded>
  #starts = 0

  constructor(options: DeploymentOptions) {
    this.#options = options
    this.#journal = new Journal(options.folder, 'deployment')
    this.#members = ['web-1', 'web-2', 'web-3', options.hasShare ? SHARED_MEMBER : 'web-4']
    this.#spare = this.#load()
  }

  async startAll(): Promise<void> {
    const places: Omit<Slot, 'instance'>[] = []
    for (const member of this.#members) {
      const place = { member, isShared: member === SHARED_MEMBER, port: await freePort(this.#ip) }
      places.push(...(place.isShared ? [place, place] : [place]))
    }
    const loading = places.map(() => this.#load())
    for (const [i, place] of places.entries())
      this.slots.push({ ...place, instance: await this.#start(await loading[i], place, false) })
  }

  /** Starts the successor of a process that has ended. A share keeps its port. */
  async replace(slot: Slot, { isBusy = false, hasNewPort = false }): Promise<void> {
    if (hasNewPort && !slot.isShared) slot.port = await freePort(this.#ip)
    slot.instance = await this.#start(await this.#spare, slot, isBusy)
    this.#spare = this.#load()
  }

  async kill({ instance }: Slot): Promise<void> {
    this.#journal.write(instance.label, { type: 'stop', how: 'kill' })
    await this.#end(instance.child)
  }

  /** The process exits as soon as its `shutdown()` has resolved. */
  async stop({ instance }: Slot, how: 'drain' | 'announceRestart'): Promise<void> {
    // The successor must be back within the grace of the announcement.
    if (how === 'announceRestart') await this.#spare
    await instance.calls.call(how)
    await this.#end(instance.child)
  }

  async freeze({ instance: { child, label } }: Slot, ms: number): Promise<void> {
    this.#journal.write(label, { type: 'pause', how: 'freeze' })
    await freeze(child)
    await sleep(ms)
    this.#journal.write(label, { type: 'resume' })
    child.kill('SIGCONT')
  }

  /** Blocks the event loop of a process while `during` runs. */
  async blocked({ instance }: Slot, during: () => Promise<unknown>): Promise<void> {
    const release = join(this.#options.folder, `release-${now()}`)
    const work = during().finally(() => writeFileSync(release, ''))
    await Promise.all([instance.calls.call('block', RELEASE_POLL_MS, release), work])
  }

  /** Waits until each process has a new message and a new response from each process. */
  async inTouch(within: number): Promise<void> {
    const since = now()
    const instances = this.slots.map(({ instance }) => instance)
    const labels = instances.map(({ label }) => label)
    let missing: string[] = []
    const isInTouch = async () => {
      const lists = instances.map(async ({ label, calls }) =>
        (await calls.call('outOfTouch', labels, since)).map((other) => `${label} with ${other}`),
      )
      missing = (await Promise.all(lists)).flat()
      return missing.length === 0
    }
    await eventually(() => `no contact of ${missing.join(', ')}`, isInTouch, { within })
  }

  async close(): Promise<void> {
    for (const label of this.#children.values())
      if (label !== undefined) this.#journal.write(label, { type: 'stop', how: 'kill' })
    await Promise.all([...this.#children.keys()].map((child) => this.#end(child)))
    this.#journal.close()
  }

  #end(child: ChildProcess): Promise<void> {
    this.#children.delete(child)
    return kill(child)
  }

  #load(): Promise<Loaded> {
    const child = fork(PROGRAM, { execArgv: [], serialization: 'advanced' })
    const calls = new Calls<Controls>(child, 'a process of the deployment')
    killAtExit(child)
    this.#children.set(child, undefined)
    const loaded = calls.ready
      .then(() => calls.call('load', this.#options.build))
      .then(() => ({ child, calls }))
    // The last spare is killed, possibly while it loads.
    loaded.catch(() => undefined)
    return loaded
  }

  async #start(
    loaded: Loaded,
    { member, isShared, port }: Omit<Slot, 'instance'>,
    isBusy: boolean,
  ): Promise<Instance> {
    const { folder, hasKeys, callsOwners } = this.#options
    const label = `${member}#${++this.#starts}`
    const others = this.slots.filter((slot) => slot.member !== member)
    const seeds = [...new Set(others.map((slot) => `${this.#ip}:${slot.port}`))]
    const options = {
      ...(seeds.length > 0 && { seeds }),
      ...(isShared && { share: folder }),
      ...(hasKeys && { encryptionKeys: [KEY] }),
    }
    this.#children.set(loaded.child, label)
    const place = { label, folder, member, ip: this.#ip, port, members: this.#members }
    const broadcasts = !PUBLISH_BY_NAME.includes(member)
    const processId = await loaded.calls.call('start', { ...place, options, isBusy, broadcasts, callsOwners })
    return { ...loaded, label, processId }
  }
}
