/** Deploys the processes of `program.ts` under traffic, and counts the calls that they have confirmed. */
import assert from 'node:assert/strict'
import { type ChildProcess, fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import type { TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../../support/eventually.ts'
import { DETECTING } from '../../../support/local.ts'
import { Calls, freeze, kill, killAtExit } from '../../../support/processes/child-process.ts'
import { releasedLibrary } from '../../../support/released.ts'
import type { KindName, Setup, UpgradeFunctions } from './program.ts'

export type Build = 'previous' | 'current'

interface Instance {
  readonly name: string
  readonly build: Build
  readonly child: ChildProcess
  readonly calls: Calls<UpgradeFunctions>
}

export const LEDGERS: readonly KindName[] = ['ledgers', 'stored-ledgers']
/** The deploys migrate them. */
export const WALLETS: readonly KindName[] = [
  'wallets',
  'stored-wallets',
  'kept-wallets',
  'stored-kept-wallets',
]
export const NOTES = ['옛 호출자', '새 호출자 😀']
const keysOf = (prefix: string) => Array.from({ length: 20 }, (_, i) => `${prefix} ${i}`)
/** These are called until a step of a deploy has ended. */
export const BUSY_KEYS = keysOf('바쁜')
/** These fall silent one by one during a step, so that a watch has no later change that would repair it. */
const FADING_KEYS = keysOf('fading')
/** Each gets this many times more rounds than the one before, since the length of a round depends on the machine. */
const FADING_FACTOR = 1.2
export const KEYS = [...BUSY_KEYS, ...FADING_KEYS]
const ROUND_PAUSE_MS = 20
/** How long a holder stays paused after its failure, which takes about 6 s. */
const PAUSE_AFTER_FAILURE_MS = 4_000

export class Service {
  /** One of each build. */
  readonly callers: Instance[] = []
  readonly #t: TestContext
  readonly #database: string
  readonly #encryptionKeys = [randomBytes(32)]
  readonly #seeds: string[] = []
  /** The oldest first. */
  readonly #holders: Instance[] = []
  /** The confirmed calls, by kind and key. */
  readonly #counts = new Map<string, number>()
  /** Each holder with each kind that it has served. */
  readonly #served = new Set<string>()
  #migrations = 0
  #processes = 0
  #rounds = 0

  private constructor(t: TestContext, database: string) {
    this.#t = t
    this.#database = database
  }

  /** Starts two holders of the previous release, and callers that watch all ledgers. */
  static async start(t: TestContext, database: string): Promise<Service> {
    const service = new Service(t, database)
    for (const build of ['previous', 'current'] as const)
      service.callers.push(await service.#start('caller', build))
    service.#holders.push(await service.#start('holder', 'previous'))
    for (const { calls } of service.callers) for (const kind of LEDGERS) await calls.call('watch', kind, KEYS)
    await service.#addHolder('previous')
    return service
  }

  countOf(kind: KindName, key: string): number {
    return this.#counts.get(`${kind} ${key}`) ?? 0
  }

  /**
   * Replaces both holders, one at a time. The new ones have this number of migrations. Halfway, the holder of the
   * previous release pauses, since only this build waits for a silent one.
   */
  async deploy(build: Build, migrations: number): Promise<void> {
    this.#migrations = migrations
    for (const [i, holder] of [...this.#holders].entries()) {
      if (i === 1) await this.pause('previous')
      await this.#addHolder(build)
      await this.#underTraffic(async () => assert.equal(await holder.calls.call('drain'), 'done'))
      await kill(holder.child)
      this.#holders.shift()
    }
  }

  /** Pauses a holder of this build for about 10 s. The calls begin when all others have declared it failed. */
  async pause(build: Build): Promise<void> {
    const paused =
      this.#holders.find((holder) => holder.build === build) ?? assert.fail(`no holder is ${build}`)
    const others = [...this.callers, ...this.#holders].filter((one) => one !== paused)
    const untilListed = (status: string) =>
      eventually(`${paused.name} is ${status}`, async () => {
        const statuses = await Promise.all(others.map(({ calls }) => calls.call('statusOf', paused.name)))
        return statuses.every((one) => one === status)
      })
    await freeze(paused.child)
    await untilListed('failed')
    const resume = async () => {
      await sleep(PAUSE_AFTER_FAILURE_MS)
      paused.child.kill('SIGCONT')
      await untilListed('alive')
    }
    // The other holder would migrate a stored wallet meanwhile, and the returning one would then refuse it.
    await this.#underTraffic(resume, [])
  }

  /** Calls each key once, and checks the counts. */
  async add(caller: number, kind: KindName, keys: string[]): Promise<void> {
    const outcomes = await this.callers[caller].calls.call('add', kind, keys, NOTES[caller])
    for (const [i, outcome] of outcomes.entries()) {
      const id = `${kind} ${keys[i]}`
      if ('error' in outcome) assert.fail(`${id}: ${outcome.error}`)
      assert.equal(outcome.count, this.countOf(kind, keys[i]) + 1, `the count of ${id} in ${outcome.by}`)
      this.#counts.set(id, outcome.count)
      this.#served.add(`${outcome.by} ${kind}`)
    }
  }

  async #addHolder(build: Build): Promise<void> {
    const holder = await this.#start('holder', build)
    this.#holders.push(holder)
    const hasServed = () => LEDGERS.every((kind) => this.#served.has(`${holder.name} ${kind}`))
    await this.#underTraffic(() => eventually(`${holder.name} has served the ledgers`, hasServed))
  }

  async #start(role: Setup['role'], build: Build): Promise<Instance> {
    const name = `${role} ${++this.#processes} (${build})`
    const child = fork(new URL('./program.js', import.meta.url), { serialization: 'advanced' })
    killAtExit(child)
    this.#t.after(() => kill(child))
    const calls = new Calls<UpgradeFunctions>(child, name)
    await calls.ready
    const address = await calls.call('start', {
      options: {
        ...DETECTING,
        nodeName: name,
        bind: '127.0.0.1:0',
        seeds: this.#seeds,
        threads: 'one',
        leavePropagateDelay: 100,
        encryptionKeys: this.#encryptionKeys,
      },
      role,
      database: this.#database,
      migrations: this.#migrations,
      release: build === 'previous' ? releasedLibrary() : undefined,
    })
    if (role === 'caller') this.#seeds.push(address)
    return { name, build, child, calls }
  }

  /** Calls the keys during `step`, and then checks the watches. */
  async #underTraffic(step: () => Promise<unknown>, wallets = WALLETS): Promise<void> {
    let isRunning = true
    const sendTraffic = async () => {
      for (let round = 1; isRunning; round++) {
        const keys = [...BUSY_KEYS, ...FADING_KEYS.filter((_, i) => round <= FADING_FACTOR ** i)]
        const caller = this.#rounds++ % this.callers.length
        await Promise.all([
          ...LEDGERS.map((kind) => this.add(caller, kind, keys)),
          ...wallets.map((kind) => this.add(caller, kind, BUSY_KEYS)),
        ])
        await sleep(ROUND_PAUSE_MS)
      }
    }
    await Promise.all([sendTraffic(), step().finally(() => (isRunning = false))])
    for (const caller of this.callers) await this.#checkWatches(caller)
  }

  /** Each watch has only advanced, and comes to show the last change. */
  async #checkWatches({ name, calls }: Instance): Promise<void> {
    let behind: string[] = []
    await eventually(
      () => `the watches of ${name} show the last change of ${behind}`,
      async () => {
        const shown = [...(await calls.call('shown'))]
        assert.equal(shown.length, LEDGERS.length * KEYS.length)
        for (const [id, results] of shown) {
          const advances = results.every(
            (count, i) => typeof count === 'number' && count > Number(results[i - 1] ?? -1),
          )
          assert.ok(advances, `the watch of ${id} in ${name} has shown ${results}`)
        }
        behind = shown.filter(([id, results]) => results.at(-1) !== this.#counts.get(id)).map(([id]) => id)
        return behind.length === 0
      },
    )
  }
}
