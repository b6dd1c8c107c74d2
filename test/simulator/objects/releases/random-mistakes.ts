/**
 * Plays random releases on one holder with a storage, and then a mistake of its developer, and the way out of it.
 * Each call must have the result of the model, or fail with the name of a migration and leave its row unchanged.
 */
import assert from 'node:assert/strict'
import { memoryStorage, type Simulation, simulate } from 'folkmoot/simulator'
import { encode, STATE_RULES } from '../../../../src/objects/values/encoding.ts'
import { SeededRandom } from '../../../../src/util/random.ts'
import {
  type Change,
  type Code,
  execute,
  FIRST_CODE,
  initialOf,
  nextCode,
  pick,
  type State,
  takeAt,
  valueAt,
} from './random-code.ts'
import { define, Model } from './random-releases.ts'
import { KEYS, KIND } from './service.ts'

export const MISTAKES = ['no spread', 'branch', 'reordered', 'overwritten', 'late', 'inserted'] as const
export type Mistake = (typeof MISTAKES)[number]

/** Nothing shows whether a state without a record has passed a migration that keeps its names. */
const NEW_NAMES: readonly Change[] = ['add', 'drop', 'swap', 'rename']
const CONVERSIONS: readonly Change[] = ['field', 'rename', 'scale', 'wrap']
const [OLD_KEYS, NEW_KEYS] = [KEYS.slice(0, 8), KEYS.slice(8, 12)]

class Play {
  declare sim: Simulation
  readonly history: string[] = []
  readonly #counts: Record<string, number>
  readonly #fills: boolean
  readonly #random: SeededRandom
  readonly #storage = memoryStorage()
  readonly #models = new Map(KEYS.map((key) => [key, new Model()]))
  #code = FIRST_CODE
  #kind: ReturnType<typeof define> | undefined

  constructor(seed: number, fills: boolean, counts: Record<string, number>) {
    this.#counts = counts
    this.#fills = fills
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
    const state = initialOf(this.#code)
    const features = new Map(this.#code.features.map((feature) => [feature.id, feature]))
    for (const { id, type } of features.values()) {
      const command = { name: 'use', id, step: type === 'counter' ? 1 : 0 } as const
      execute(this.#code, state, command)
      this.#models.get(key)?.apply(command, features)
    }
    const text = encode('state', state, STATE_RULES)
    await this.#write(key, text)
    if (await this.#use([key], true)) return
    const [json, types] = text.split('\u001e')
    await this.#write(key, `${json}\u001e{"migrations":${this.#code.migrations.length},"types":${types}}`)
    await this.#use([key])
  }

  async #write(key: string, state: string): Promise<void> {
    const change = { key, expectedVersion: Object(await this.#rowOf(key)).version, state, alarm: undefined }
    await this.sim.settled(this.#storage.write(KIND, [change], crypto.randomUUID()))
  }

  async #rowOf(key: string): Promise<unknown> {
    return (await this.sim.settled(this.#storage.read(KIND, [key], true)))[0]
  }

  #next(changes?: readonly Change[]): Code {
    const id = `f${this.history.push('next')}`
    return nextCode(this.#code, id, this.#fills, this.#random, changes)
  }

  /** Returns whether it has started. */
  async #deploy(code: Code, mayFail = false): Promise<boolean> {
    const [node] = this.sim.nodes
    this.history.push(`${code.name} with ${code.migrations.map(({ id }) => id)}`)
    node.kill()
    await node.restart()
    try {
      this.#kind = define(node.cluster, code, this.#fills ? 'initial, stored' : 'keep, stored', this.#storage)
    } catch (error) {
      assert.ok(mayFail && /migrations\[\d+\] \("f\d+"\)/.test(`${error}`), `${error}`)
      this.#count('refused at the start')
      return false
    }
    this.#code = code
    return true
  }

  /** Uses each feature of each key. Returns whether all calls were served. */
  async #use(keys: readonly string[], mayFail = false): Promise<boolean> {
    const features = new Map(this.#code.features.map((feature) => [feature.id, feature]))
    let areServed = true
    for (const key of keys) {
      const [model, row] = [this.#models.get(key) ?? assert.fail(), await this.#rowOf(key)]
      const uses = [...features.keys()].map(
        (id) => ({ name: 'use', id, step: this.#random.below(2) }) as const,
      )
      for (const command of [
        { name: 'add element', isInMap: pick(this.#random, [true, false]) } as const,
        ...uses,
      ]) {
        const call = (this.#kind ?? assert.fail()).get(key).run(command, false)
        const reply = await this.sim.settled(call.catch((error: Error) => error))
        if (reply instanceof Error) {
          assert.ok(mayFail, reply.message)
          assert.match(reply.message, /passed "f\d+" as migrations|\("f\d+"\) would lose state\./)
          assert.deepEqual(await this.#rowOf(key), row)
          this.#count('refused')
          areServed = false
          break
        }
        assert.deepEqual(reply.result, model.apply(command, features), `${key} ${JSON.stringify(command)}`)
        this.#count('served')
      }
    }
    return areServed
  }

  #count(outcome: string): void {
    this.#counts[outcome] = (this.#counts[outcome] ?? 0) + 1
  }
}

function without(state: State, path: readonly string[]): State {
  const copy = structuredClone(state)
  takeAt(copy, path)
  return copy
}

/** Adds the outcomes to `counts`. `fills`: the kind has `initial`, and not `open` and `keep`. */
export async function playMistake(
  seed: number,
  mistake: Mistake,
  fills: boolean,
  counts: Record<string, number>,
): Promise<void> {
  const play = new Play(seed, fills, counts)
  const logger = { debug() {}, info() {}, warn() {}, error() {} }
  play.sim = await simulate({ seed, nodes: 1, options: { logger } })
  try {
    await play.play(mistake)
  } catch (cause) {
    throw new Error(`seed ${seed}: ${cause}, after: ${play.history.join('; ')}`, { cause })
  } finally {
    await play.sim.end()
  }
}
