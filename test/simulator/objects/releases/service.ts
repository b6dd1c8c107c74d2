/**
 * A service whose code changes from one deploy to the next. The files `*-cases.ts` use only this class, so they
 * run in the simulator and with real members on PostgreSQL.
 */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { type Cluster, RequestFailed } from 'folkmoot'
import { type ObjectStorage, type Objects, objects } from 'folkmoot/objects'
import { diagnose } from '../../../../src/agent/commands/doctor.ts'

export const KIND = 'accounts'
export const KEYS = Array.from({ length: 20 }, (_, i) => `계정${i}`)
export const INVALID = { code: 'ERR_INVALID_ARGUMENT' }

/** The options that each release passes on to `objects()`. */
export interface Setup {
  readonly storage: ObjectStorage | undefined
  readonly idleTimeout: number | undefined
}

export type Release<Kind = unknown> = (cluster: Cluster, setup: Setup) => Kind
export type StartService = (t: TestContext) => Promise<Service>

/** Where the processes run. */
export interface Site {
  readonly setup: Setup
  /** The warnings and errors of the objects in all processes. */
  readonly log: string[]
  /** Starts a member that joins the others. */
  start(program: (cluster: Cluster) => void): Promise<Cluster>
  /** Ends the process of a member that has shut down. */
  end(cluster: Cluster): void
  run<Value>(work: Promise<Value>): Promise<Value>
  until(what: string, holds: () => boolean | Promise<boolean>): Promise<void>
}

export class Service {
  readonly #site: Site
  #holder: Cluster | undefined

  constructor(site: Site) {
    this.#site = site
  }

  get log(): string[] {
    return this.#site.log
  }

  get storage(): ObjectStorage {
    return this.#site.setup.storage ?? assert.fail('this service has no storage')
  }

  get holder(): Cluster {
    return this.#holder ?? assert.fail('nothing is deployed')
  }

  /** Starts a holder with this code, and then drains the former one. */
  async deploy<Kind>(release: Release<Kind>): Promise<Kind> {
    const kinds: Kind[] = []
    const old = this.#holder
    const next = await this.#site.start((cluster) => void kinds.push(release(cluster, this.#site.setup)))
    this.#holder = next
    if (old === undefined) return kinds[0]
    for (const cluster of [old, next]) await this.#untilGauge(cluster, 'holders', 2)
    assert.equal((await this.run(old.drain().finally(() => old.shutdown()))).how, 'done')
    this.#site.end(old)
    await this.#untilGauge(next, 'holders', 1)
    return kinds[0]
  }

  /** Evaluates this code in the running holder, as a framework does after an edit. */
  evaluate<Kind>(release: Release<Kind>): Kind {
    return release(this.holder, this.#site.setup)
  }

  /** Starts a process that only calls. */
  async gateway<Kind extends Objects>(
    define = (cluster: Cluster): Kind => objects<Kind>(cluster, KIND),
  ): Promise<Kind> {
    const kinds: Kind[] = []
    await this.#site.start((cluster) => void kinds.push(define(cluster)))
    return kinds[0]
  }

  /** Waits until all objects have closed. */
  idle(): Promise<void> {
    return this.#untilGauge(this.holder, 'open', 0)
  }

  run<Value>(work: Promise<Value>): Promise<Value> {
    return this.#site.run(work)
  }

  until(what: string, holds: () => boolean): Promise<void> {
    return this.#site.until(what, holds)
  }

  all<Value>(call: (key: string) => Promise<Value>, keys = KEYS): Promise<Value[]> {
    return this.run(Promise.all(keys.map(call)))
  }

  /** Asserts that the call of each key has this result. */
  async expect(call: (key: string) => Promise<unknown>, wanted: unknown, keys = KEYS): Promise<void> {
    for (const result of await this.all(call, keys)) assert.deepEqual(result, wanted)
  }

  /** Asserts that each key is refused, since its state has passed a migration that the holder lacks. */
  async expectNewer(call: (key: string) => Promise<unknown>, keys = KEYS): Promise<void> {
    await this.all((key) => assert.rejects(call(key), assertNewer), keys)
  }

  /** The warnings and problems that it finds with objects. */
  async doctor(): Promise<string[]> {
    const findings = await this.run(diagnose(this.holder, Date.now))
    return findings
      .filter(({ about, level }) => about === 'objects' && level !== 'ok')
      .map(({ text }) => text)
  }

  /** Stores a row as an import, an operator or an earlier release of Folkmoot would. */
  async store(key: string, state: string | Uint8Array, alarm?: number): Promise<void> {
    const [row] = await this.run(this.storage.read(KIND, [key], false))
    assert.ok(!(row instanceof Error))
    const change = { key, expectedVersion: row?.version, state, alarm }
    assert.deepEqual(await this.run(this.storage.write(KIND, [change], crypto.randomUUID())), [true])
  }

  /** The rows of these keys, with their versions. */
  rows(keys = KEYS): Promise<unknown[]> {
    return this.run(this.storage.read(KIND, keys, true))
  }

  #untilGauge(cluster: Cluster, name: string, wanted: number): Promise<void> {
    return this.#site.until(`objects.${name} is ${wanted}`, async () => {
      const metric = (await this.run(cluster.metrics())).find(
        (one) => one.name === `folkmoot.objects.${name}`,
      )
      return metric !== undefined && metric.type !== 'histogram' && metric.values[0]?.value === wanted
    })
  }
}

export function assertNewer(error: unknown): true {
  assert.ok(error instanceof RequestFailed, `${error}`)
  assert.equal(Object(error.cause).code, 'ERR_OBJECT_NEWER', error.message)
  assert.equal(error.mayHaveRun, false)
  assert.match(error.message, /migration/)
  return true
}

/** Collects the parts of a watch or a stream, and last its error. */
export function collect(parts: AsyncIterable<unknown>): unknown[] {
  const seen: unknown[] = []
  const read = async (): Promise<void> => {
    for await (const part of parts) seen.push(part)
  }
  read().catch((error) => seen.push(error))
  return seen
}
