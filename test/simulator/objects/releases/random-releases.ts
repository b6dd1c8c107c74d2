/**
 * Plays random releases on three holders: whole and partial deploys under traffic, rollbacks, moves, crashes and
 * idle closes. Each call must have the result of a model that has no shapes, or be refused as newer.
 */
import assert from 'node:assert/strict'
import type { Cluster } from 'folkmoot'
import { type ObjectStorage, objects } from 'folkmoot/objects'
import { memoryStorage, type SimulatedProcess, type Simulation, simulate } from 'folkmoot/simulator'
import { SeededRandom } from '../../../../src/util/random.ts'
import {
  type Code,
  type Command,
  execute,
  type Feature,
  FIRST_CODE,
  FIRST_VALUE,
  initialOf,
  nextCode,
  PLANS,
  pick,
  ROUND,
  type State,
  UNKNOWN_FEATURE,
  WORDS,
} from './random-code.ts'
import { assertNewer, KEYS, KIND } from './service.ts'

export const SORTS = ['initial', 'initial, stored', 'keep', 'keep, stored'] as const
export type Sort = (typeof SORTS)[number]

const STEPS = 10
const ACTIONS = ['release', 'release', 'release', 'rollback', 'forward', 'move', 'idle'] as const
const IDLE_TIMEOUT_MS = 3_000
const DECLINED = 'declined'

/** What the calls of one key mean. */
export class Model {
  /** The state has passed at least and at most so many migrations. */
  readonly passed = { least: 0, most: 0 }
  /** A key that no call has changed has no state, and so passes no migration. */
  hasState = false
  readonly #values = new Map<string, number>()
  readonly #words = new Map<string, number>()
  #elements = 0
  #plan: keyof typeof PLANS = 'free'

  apply(command: Command, features: ReadonlyMap<string, Feature>): unknown {
    switch (command.name) {
      case 'use':
        return this.#use(features.get(command.id) ?? assert.fail(), command.step)
      case 'add element':
        this.hasState = true
        return ++this.#elements
      case 'new round':
        for (const { id, path } of features.values()) if (path[0] === ROUND) this.#values.delete(id)
        return undefined
      case 'plan':
        this.#plan = command.plan ?? this.#plan
        return PLANS[this.#plan]
      case 'count word':
        this.hasState = true
        this.#words.set(command.word, (this.#words.get(command.word) ?? 0) + 1)
        return this.#words.get(command.word)
    }
  }

  #use({ id, type }: Feature, step: number): number {
    const before = this.#values.get(id) ?? (type === 'field' ? 0 : FIRST_VALUE)
    const after = {
      counter: before + step,
      coupon: step > 0 ? 0 : before,
      field: before + step * this.#elements,
    }[type]
    this.#values.set(id, after)
    this.hasState ||= after !== before
    return type === 'coupon' ? before : after
  }
}

export function define(cluster: Cluster, code: Code, sort: Sort, storage: ObjectStorage | undefined) {
  const methods = {
    run(state: State, command: Command, isDeclined: boolean) {
      const result = execute(code, state, command)
      if (isDeclined) throw new Error(DECLINED)
      return { result, by: code.name }
    },
  }
  const options = { storage, methods, idleTimeout: IDLE_TIMEOUT_MS, migrations: [...code.migrations] }
  if (sort.startsWith('initial')) return objects(cluster, KIND, { ...options, initial: initialOf(code) })
  return objects(cluster, KIND, {
    ...options,
    open: ({ state }: { state: State | undefined }) => state ?? initialOf(code),
    keep: (state) => state,
  })
}

class Play {
  declare sim: Simulation
  /** How often each outcome has occurred. */
  readonly counts: Record<string, number>
  readonly history: string[] = []
  readonly #sort: Sort
  readonly #random: SeededRandom
  readonly #storage: ObjectStorage | undefined
  readonly #codes = [FIRST_CODE]
  readonly #features = new Map(FIRST_CODE.features.map((feature) => [feature.id, feature]))
  readonly #models = new Map(KEYS.slice(0, 12).map((key) => [key, new Model()]))
  /** By the name of a process. */
  readonly #running = new Map<string, Code>()
  readonly #kinds = new Map<string, ReturnType<typeof define>>()

  constructor(seed: number, sort: Sort, counts: Record<string, number>) {
    this.counts = counts
    this.#sort = sort
    this.#random = new SeededRandom(seed)
    this.#storage = sort.endsWith('stored') ? memoryStorage() : undefined
  }

  get #latest(): Code {
    return this.#codes[this.#codes.length - 1]
  }

  program(cluster: Cluster, name: string): void {
    const code = this.#running.get(name) ?? FIRST_CODE
    this.#running.set(name, code)
    this.#kinds.set(name, define(cluster, code, this.#sort, this.#storage))
  }

  async step(): Promise<void> {
    const { sim } = this
    const action = pick(this.#random, ACTIONS)
    if (action === 'release') this.#release()
    const code = (action === 'rollback' && this.#codes.at(-2 - this.#random.below(2))) || this.#latest
    const first = this.#random.below(3)
    const nodes = [...sim.nodes, ...sim.nodes].slice(first, first + pick(this.#random, [1, 2, 3, 3]))
    this.history.push(`${action} to ${code.name} on ${nodes.map(({ name }) => name)}`)
    this.#count(action)
    await sim.settled(this.#traffic(sim.nodes))
    if (action === 'idle') await sim.advance(IDLE_TIMEOUT_MS + 2_000)
    else if (action === 'move') await this.#replace(nodes[0], this.#running.get(nodes[0].name) ?? code)
    else for (const node of nodes) await this.#replace(node, code)
  }

  /** The last release serves every key, and has every value. */
  async finish(): Promise<void> {
    this.history.push('the end')
    for (const node of this.sim.nodes) await this.#replace(node, this.#latest)
    const reads: Command[] = [
      { name: 'plan', plan: undefined },
      ...this.#latest.features.map(({ id }): Command => ({ name: 'use', id, step: 0 })),
      ...WORDS.map((word): Command => ({ name: 'count word', word })),
    ]
    const readAll = async (key: string): Promise<void> => {
      for (const command of reads) await this.#call(this.sim.nodes[0], key, command, false)
    }
    await this.sim.settled(Promise.all(Array.from(this.#models.keys(), readAll)))
  }

  #release(): void {
    const id = `f${this.#codes.length}`
    const code = nextCode(this.#latest, id, this.#sort.startsWith('initial'), this.#random)
    this.#codes.push(code)
    for (const feature of code.features) this.#features.set(feature.id, feature)
  }

  async #replace(node: SimulatedProcess, code: Code): Promise<void> {
    const { cluster } = node
    const others = this.sim.nodes.filter((other) => other !== node)
    if (this.#storage !== undefined && this.#random.below(5) === 0) this.#count('crash')
    else {
      const drained = cluster.drain().finally(() => cluster.shutdown())
      const [{ how }] = await this.sim.settled(Promise.all([drained, this.#traffic(others)]))
      assert.equal(how, 'done')
    }
    node.kill()
    this.#running.set(node.name, code)
    await node.restart()
    await this.sim.advance('1s')
    await this.sim.settled(this.#traffic(this.sim.nodes))
  }

  /** Some keys get a few calls each. The last keys are rarely used, so they skip releases or begin late. */
  async #traffic(callers: readonly SimulatedProcess[]): Promise<void> {
    const random = this.#random
    const use = async (key: string): Promise<void> => {
      // Without `initial` and `storage`, a throw undoes nothing.
      for (let left = 1 + random.below(3); left > 0; left--)
        await this.#call(
          pick(random, callers),
          key,
          this.#command(),
          this.#sort !== 'keep' && random.below(10) === 0,
        )
    }
    await Promise.all([...this.#models.keys()].filter((_, i) => random.below(i < 8 ? 2 : 12) === 0).map(use))
  }

  #command(): Command {
    const random = this.#random
    if (random.below(3) > 0)
      return { name: 'use', id: pick(random, [...this.#features.keys()]), step: random.below(2) }
    return pick<Command>(random, [
      { name: 'add element', isInMap: random.below(2) === 0 },
      { name: 'new round' },
      { name: 'plan', plan: pick(random, [undefined, 'free', 'paid'] as const) },
      { name: 'count word', word: pick(random, WORDS) },
    ])
  }

  async #call(caller: SimulatedProcess, key: string, command: Command, isDeclined: boolean): Promise<void> {
    const model = this.#models.get(key) ?? assert.fail()
    const { passed } = model
    const what = `${key} ${JSON.stringify(command)}`
    const kind = this.#kinds.get(caller.name) ?? assert.fail()
    const reply = await kind
      .get(key)
      .run(command, isDeclined)
      .catch((error: Error) => error)
    const running = Array.from(this.#running.values(), ({ migrations }) => migrations.length)
    // An object with `open` also opens without a call, after a move.
    if (this.#sort.startsWith('keep')) passed.most = this.#latest.migrations.length
    if (reply instanceof Error && reply.message === DECLINED) {
      passed.most = Math.max(passed.most, ...running)
      return this.#count('undone')
    }
    if (reply instanceof Error) {
      assertNewer(reply)
      assert.ok(Math.min(...running) < passed.most, `${what} is refused, although no holder is behind it`)
      return this.#count('refused')
    }
    const { migrations, features } = this.#codes.find(({ name }) => name === reply.by) ?? assert.fail()
    assert.ok(migrations.length >= passed.least, `${what} has run in ${reply.by}, which lacks a migration`)
    const isKnown = command.name !== 'use' || features.some(({ id }) => id === command.id)
    const wanted = isKnown ? model.apply(command, this.#features) : UNKNOWN_FEATURE
    assert.deepEqual(
      reply.result,
      wanted,
      `${what} is ${JSON.stringify(reply)}, and not ${JSON.stringify(wanted)}`,
    )
    passed.most = Math.max(passed.most, migrations.length)
    if (model.hasState) passed.least = migrations.length
    this.#count(migrations.length > 0 ? 'served after a migration' : 'served')
  }

  #count(outcome: string): void {
    this.counts[outcome] = (this.counts[outcome] ?? 0) + 1
  }
}

/** Adds the outcomes to `counts`. Throws at the first wrong one, with the steps that have led there. */
export async function playReleases(seed: number, sort: Sort, counts: Record<string, number>): Promise<void> {
  const play = new Play(seed, sort, counts)
  const warningsOfNaN: string[] = []
  const note = (line: string): void => void (line.includes('NaN') && warningsOfNaN.push(line))
  play.sim = await simulate({
    seed,
    nodes: 3,
    options: { logger: { debug() {}, info() {}, warn: note, error: note } },
    program: (cluster, { name }) => play.program(cluster, name),
  })
  try {
    await play.sim.advance('2s')
    for (let step = 0; step < STEPS; step++) await play.step()
    await play.finish()
    assert.deepEqual(warningsOfNaN, [])
  } catch (cause) {
    throw new Error(`seed ${seed}: ${cause}, after: ${play.history.join('; ')}`, { cause })
  } finally {
    await play.sim.end()
  }
}
