/** A simulated service with a kind of auctions, in memory or with a storage. Its first process only calls. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { type Methods, type Objects, objects, type StateOptions } from 'folkmoot/objects'
import { memoryStorage, type SimulatedProcess } from 'folkmoot/simulator'
import { Scene, sleep } from './scene.ts'

export interface Auction {
  top: number
  endsAt?: Date
  isOver?: boolean
  note?: unknown
}

const METHODS = {
  read: (auction) => auction,
  top: (auction, offset = 0) => auction.top + offset,
  start(auction, endsAt: Date) {
    auction.endsAt = endsAt
  },
  bid(auction, amount: number) {
    if (amount <= auction.top)
      throw Object.assign(new RangeError('너무 낮습니다'), { code: 'TOO_LOW', data: { top: auction.top } })
    auction.top = amount
    return amount
  },
  async add(auction, delayMs = 0) {
    auction.top += 1
    if (delayMs > 0) await sleep(delayMs)
    return auction.top
  },
  async addAndThrow(auction, delayMs = 0) {
    auction.top += 1_000
    if (delayMs > 0) await sleep(delayMs)
    throw new TypeError('half done')
  },
  note(auction, note: unknown) {
    auction.note = note
    return note
  },
  remove() {
    this.forget()
  },
} satisfies Methods<Auction>

export const MODES = ['in memory', 'with a storage'] as const
export type Mode = (typeof MODES)[number]

type More<Table> = Partial<Omit<StateOptions<Auction, Table>, 'initial'>>

export class Auctions<Table> {
  readonly storage = memoryStorage()
  /** Each run of `alarm`. */
  readonly alarms: { key: string; lateMs: number }[] = []
  declare scene: Scene
  readonly #kinds = new Map<string, Objects<typeof METHODS & Table>>()

  static async start<Table extends Methods<Auction>>(
    t: TestContext,
    mode: Mode,
    more: More<Table> = {},
    holders = 2,
  ): Promise<Auctions<Table>> {
    const service = new Auctions<Table>()
    service.scene = await Scene.start(t, 1 + holders, (name, cluster) => {
      const options = {
        storage: mode === 'in memory' ? undefined : service.storage,
        initial: { top: 0 },
        alarmAt: (auction) => (auction.isOver ? undefined : auction.endsAt),
        alarm(auction) {
          service.alarms.push({ key: this.key, lateMs: Date.now() - Number(auction.endsAt) })
          auction.isOver = true
        },
        ...more,
        methods: { ...METHODS, ...more.methods },
      } satisfies StateOptions<Auction, unknown>
      service.#kinds.set(
        name,
        objects<Objects<typeof METHODS & Table>>(
          cluster,
          'auctions',
          name === 'n1' ? {} : (options as object),
        ),
      )
      return undefined
    })
    return service
  }

  /** The kind in the process that only calls. */
  get kind(): Objects<typeof METHODS & Table> {
    return this.kindOf({ name: 'n1' })
  }

  get holders(): SimulatedProcess[] {
    return this.scene.nodes.slice(1).filter(({ isUp }) => isUp)
  }

  kindOf({ name }: { name: string }): Objects<typeof METHODS & Table> {
    return this.#kinds.get(name) ?? assert.fail(`${name} lacks the kind`)
  }

  /** Lets time pass until the promise has settled. */
  run<Value>(promise: Promise<Value>): Promise<Value> {
    return this.scene.sim.settled(promise)
  }

  all<Value>(keys: readonly string[], call: (key: string) => Promise<Value>): Promise<Value[]> {
    return this.run(Promise.all(keys.map(call)))
  }

  advance(duration: Parameters<Scene['sim']['advance']>[0]): Promise<void> {
    return this.scene.sim.advance(duration)
  }

  /** Replaces each holder. */
  async deploy(): Promise<void> {
    for (const holder of this.holders) {
      await this.scene.sim.start(1)
      await this.scene.stop(holder)
    }
  }
}

/** Reads a stream or a watch in the background. */
export function follow<Value>(iterable: AsyncIterable<Value>): { values: Value[]; end?: unknown } {
  const loop: { values: Value[]; end?: unknown } = { values: [] }
  void (async () => {
    for await (const value of iterable) loop.values.push(value)
  })().then(
    () => Object.assign(loop, { end: 'done' }),
    (error) => Object.assign(loop, { end: error }),
  )
  return loop
}
