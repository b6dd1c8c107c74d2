/**
 * Plays random releases on one holder with a storage, and then a mistake of its developer, and the way out of it.
 * Each call must have the result of the model, or fail with the name of a migration and leave its row unchanged.
 */
import assert from 'node:assert/strict'
import { memoryStorage, type Simulation, simulate } from 'folkmoot/simulator'
import { SeededRandom } from '../../../../src/util/random.ts'
import { TYPES_MARK } from '../../../../src/util/types-mark.ts'
import {
  type Change,
  type Code,
  type Command,
  FIRST_CODE,
  nextCode,
  pick,
  type State,
  takeAt,
  valueAt,
} from './random-code.ts'
import { define, Model, type Sort } from './random-releases.ts'
import { KEYS, KIND } from './service.ts'

export const MISTAKES = ['no spread', 'branch', 'reordered', 'overwritten', 'late', 'inserted'] as const
export type Mistake = (typeof MISTAKES)[number]

/** Nothing shows whether a state without a record has passed a migration that keeps its names. */
const NEW_NAMES: readonly Change[] = ['add', 'drop', 'swap', 'rename']
const CONVERSIONS: readonly Change[] = ['field', 'rename', 'scale', 'wrap']
const [OLD_KEYS, NEW_KEYS] = [KEYS.slice(0, 8), KEYS.slice(8, 12)]
const REFUSAL = /passed "f\d+" as migrations|\("f\d+"\) would lose state\./

class Play {
  readonly history: string[] = []
  /** Of releases and of calls. */
  refusals = 0
  readonly #sim: Simulation
  readonly #sort: Sort
  readonly #random: SeededRandom
  readonly #storage = memoryStorage()
  readonly #models = new Map(KEYS.map((key) => [key, new Model()]))
  #code = FIRST_CODE
  #kind: ReturnType<typeof define> | undefined

  constructor(sim: Simulation, seed: number, sort: Sort) {
    this.#sim = sim
    this.#sort = sort
    this.#random = new SeededRandom(seed)
  }

  async play(mistake: Mistake): Promise<void> {
    await this.#deploy(FIRST_CODE)
    for (let left = 2 + this.#random.below(4); left > 0; left--) {
      await this.#use(OLD_KEYS.filter(() => this.#random.below(2) === 0))
      await this.#deploy(this.#next(mistake === 'inserted' ? NEW_NAMES : undefined))
    }
    await this.#deploy(await this.#make(mistake))
    await this.#use([...OLD_KEYS, ...NEW_KEYS].filter(() => this.#random.below(2) === 0))
    await this.#deploy(this.#next())
    await this.#use([...OLD_KEYS, ...NEW_KEYS])
  }

  /** Returns the mended release. */
  async #make(mistake: Mistake): Promise<Code> {
    const last = this.#code
    const right = this.#next(['late', 'inserted', 'no spread'].includes(mistake) ? ['rename'] : CONVERSIONS)
    const added = right.migrations[last.migrations.length]
    if (added === undefined) return right
    const withAdded = (changes: Partial<typeof added>): Code => ({
      ...right,
      migrations: [...last.migrations, { ...added, ...changes }],
    })
    const [old, moved] = [
      last.features.find((one) => !right.features.includes(one)),
      right.features[right.features.length - 1],
    ]
    switch (mistake) {
      case 'no spread': {
        // It returns only the properties that it changes.
        const names = [old?.path[0] ?? '', moved.path[0]]
        const only = (state: State): State =>
          Object.fromEntries(names.flatMap((name) => (name in state ? [[name, state[name]]] : [])))
        const from = this.#random.below(2) === 0 ? added.from : only(added.from)
        if (await this.#deploy(withAdded({ from, to: (state) => added.to(only(state)) }), true))
          await this.#use(OLD_KEYS, true)
        return right
      }
      case 'late':
        await this.#deploy({ ...right, migrations: last.migrations })
        await this.#use(NEW_KEYS)
        await this.#deploy(right)
        await this.#use([...OLD_KEYS, ...NEW_KEYS], true)
        // A key that began in between lacks the former name, and keeps what it has.
        return withAdded({
          from: without(added.from, old?.path ?? []),
          to(state) {
            if (valueAt(state, old?.path ?? []) !== undefined) return added.to(state)
            return state
          },
        })
      case 'inserted':
        await this.#deploy(right)
        for (const key of NEW_KEYS) await this.#insert(key)
        return right
      default: {
        const sibling = this.#next(CONVERSIONS)
        await this.#deploy(right)
        // A key that has not passed the replaced migration cannot miss it.
        await this.#use(OLD_KEYS)
        const later = this.#next(CONVERSIONS)
        const other = (mistake === 'overwritten' ? later : sibling).migrations.slice(-1)
        const migrations = [...last.migrations, ...other, ...(mistake === 'reordered' ? [added] : [])]
        const wrong = { ...{ branch: sibling, reordered: right, overwritten: later }[mistake], migrations }
        const isChanged = other.length > 0 && other[0] !== added && !last.migrations.includes(other[0])
        if (isChanged && (await this.#deploy(wrong, true))) await this.#use(OLD_KEYS, true)
        this.#code = right
        return later
      }
    }
  }

  /** Inserts a row in the present shape. If that is refused, it adds the number of migrations, as the manual says. */
  async #insert(key: string): Promise<void> {
    // The present release makes the row, which then loses all notes but the annotations of its types.
    for (const { id, type } of this.#code.features)
      await this.#call(key, { name: 'use', id, step: type === 'counter' ? 1 : 0 })
    await this.#call(key, { name: 'add element', isInMap: true })
    await this.#deploy(this.#code)
    const [json, notes] = `${(await this.#rowOf(key))?.state}`.split(TYPES_MARK)
    const { migrations, types } = JSON.parse(notes)
    await this.#write(key, json + TYPES_MARK + JSON.stringify(types))
    if (await this.#use([key], true)) return
    await this.#write(key, json + TYPES_MARK + JSON.stringify({ migrations, types }))
    await this.#use([key])
  }

  async #write(key: string, state: string): Promise<void> {
    const change = { key, expectedVersion: (await this.#rowOf(key))?.version, state, alarm: undefined }
    assert.deepEqual(await this.#sim.settled(this.#storage.write(KIND, [change], crypto.randomUUID())), [
      true,
    ])
  }

  async #rowOf(key: string) {
    const [row] = await this.#sim.settled(this.#storage.read(KIND, [key], true))
    assert.ok(!(row instanceof Error))
    return row
  }

  #next(changes?: readonly Change[]): Code {
    const id = `f${this.history.push('next')}`
    return nextCode(this.#code, id, this.#sort.startsWith('initial'), this.#random, changes)
  }

  /** Returns whether it has started. */
  async #deploy(code: Code, mayFail = false): Promise<boolean> {
    const [node] = this.#sim.nodes
    this.history.push(`${code.name} with ${code.migrations.map(({ id }) => id)}`)
    node.kill()
    await node.restart()
    try {
      this.#kind = define(node.cluster, code, this.#sort, this.#storage)
    } catch (error) {
      assert.ok(mayFail && /migrations\[\d+\] \("f\d+"\)/.test(`${error}`), `${error}`)
      this.refusals++
      return false
    }
    this.#code = code
    return true
  }

  /** Uses each feature of each key. Returns whether all calls were served. */
  async #use(keys: readonly string[], mayFail = false): Promise<boolean> {
    const refusals = this.refusals
    for (const key of keys) {
      const row = await this.#rowOf(key)
      try {
        await this.#call(key, { name: 'add element', isInMap: pick(this.#random, [true, false]) })
      } catch (error) {
        if (!mayFail || !REFUSAL.test(`${error}`)) throw error
        assert.deepEqual(await this.#rowOf(key), row)
        this.refusals++
        continue
      }
      for (const { id } of this.#code.features)
        await this.#call(key, { name: 'use', id, step: this.#random.below(2) })
    }
    return this.refusals === refusals
  }

  async #call(key: string, command: Command): Promise<void> {
    const { result } = await this.#sim.settled((this.#kind ?? assert.fail()).get(key).run(command, false))
    const features = new Map(this.#code.features.map((feature) => [feature.id, feature]))
    assert.deepEqual(
      result,
      this.#models.get(key)?.apply(command, features),
      `${key} ${JSON.stringify(command)}`,
    )
  }
}

function without(state: State, path: readonly string[]): State {
  const copy = structuredClone(state)
  takeAt(copy, path)
  return copy
}

/** Returns the number of refusals. */
export async function playMistake(seed: number, mistake: Mistake, sort: Sort): Promise<number> {
  const logger = { debug() {}, info() {}, warn() {}, error() {} }
  const sim = await simulate({ seed, nodes: 1, options: { logger } })
  const play = new Play(sim, seed, sort)
  try {
    await play.play(mistake)
    return play.refusals
  } catch (cause) {
    throw new Error(`seed ${seed}: ${cause}, after: ${play.history.join('; ')}`, { cause })
  } finally {
    await sim.end()
  }
}
