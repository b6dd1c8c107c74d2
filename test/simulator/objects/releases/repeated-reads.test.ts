/** A holder keeps the text of a repeated read. Each result must still equal a clone that its method has taken. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { type MethodContext, objects } from 'folkmoot/objects'
import fc from '../../../support/fast-check.ts'
import { scaled } from '../../../support/scale.ts'
import { sleep } from '../scene.ts'
import { INVALID, KIND, type Setup } from './service.ts'
import { MODES, simulateService } from './simulated-service.ts'

interface Item {
  n: number
}

interface Board {
  count: number
  items: Item[]
  user: { name: string; current?: Item | undefined }
  /** Without it, the state is plain JSON. */
  rare?: { at: Date; tags: Set<number>; byId: Map<number, Item>; bytes: Uint8Array }
  dueAt: number | null
}

const STEPS = scaled(300)
const STEPS_PER_RELEASE = 100
const KEYS = ['게시판', 'board']
const LATER_MS = 30
const INITIAL: Board = { count: 0, items: [{ n: 1 }, { n: 2 }], user: { name: '' }, dueAt: null }

function rareOf(board: Board): NonNullable<Board['rare']> {
  board.rare ??= { at: new Date(0), tags: new Set(), byId: new Map(), bytes: new Uint8Array(2) }
  return board.rare
}

const CHANGES = {
  count: (board, n) => (board.count = n),
  push: (board, n) => board.items.push({ n }),
  shift: (board) => board.items.length > 2 && board.items.shift(),
  edit: (board, n) => (board.items[0].n = n),
  reverse: (board) => board.items.reverse(),
  copy: (board) => (board.items = board.items.map((item) => ({ ...item }))),
  /** The values stay where they are, in other objects. */
  swap({ items }) {
    const [first, second, n] = [items[0], items[1], items[0].n]
    items.splice(0, 2, second, Object.assign(first, { n: second.n }))
    second.n = n
  },
  rename: (board, n) => (board.user.name = `이름 ${n}`),
  share: (board) => (board.user.current = board.items[0]),
  date: (board, n) => rareOf(board).at.setTime(n),
  tag: (board, n) => rareOf(board).tags.add(n),
  index: (board, n) => rareOf(board).byId.set(n % 3, { n }),
  byte: (board, n) => (rareOf(board).bytes[1] = n),
  simplify: (board) => delete board.rare && delete board.user.current,
  remind: (board) => (board.dueAt = Date.now() + LATER_MS),
} satisfies Record<string, (board: Board, n: number) => unknown>

const PARTS = {
  all: (board) => board,
  items: (board) => board.items,
  first: (board) => board.items[0],
  user: (board) => board.user,
  rare: (board) => board.rare,
  filtered: (board) => board.items.filter(({ n }) => n % 2 === 0),
} satisfies Record<string, (board: Board) => unknown>

type Change = keyof typeof CHANGES
type Part = keyof typeof PARTS

/** What the last method has returned. */
let returned: unknown

function noted(result: unknown): unknown {
  returned = structuredClone(result)
  return result
}

const methods = {
  read: (board: Board, part: Part) => noted(PARTS[part](board)),
  async readLater(board: Board, part: Part) {
    await sleep(1)
    return noted(PARTS[part](board))
  },
  /** The change can take the result out of the state. */
  change(board: Board, part: Part, change: Change, n: number) {
    const result = PARTS[part](board)
    CHANGES[change](board, n)
    return noted(result)
  },
  undo(board: Board, _part: Part, change: Change, n: number): never {
    CHANGES[change](board, n)
    throw new RangeError('half done')
  },
  changeLater(this: MethodContext, board: Board, part: Part, change: Change, n: number) {
    this.waitUntil(sleep(LATER_MS).then(() => CHANGES[change](board, n)))
    return noted(PARTS[part](board))
  },
  remove(this: MethodContext, board: Board, part: Part, change: Change, n: number) {
    CHANGES[change](board, n)
    this.forget()
    return noted(PARTS[part](board))
  },
}

/** Each release has one more migration. */
const releaseOf = (migrations: number) => (cluster: Cluster, setup: Setup) =>
  objects(cluster, KIND, {
    ...setup,
    initial: INITIAL,
    migrations: Array.from({ length: migrations }, (_, i) => ({
      id: `${i}`,
      from: INITIAL,
      to: (old: Board) => ({ ...old, items: old.items.map(({ n }) => ({ n: n + 1 })) }),
    })),
    methods,
    alarmAt: (board) => board.dueAt,
    alarm: (board) => void Object.assign(board, { dueAt: null, count: board.count + 1 }),
  })

const steps = fc.record({
  key: fc.constantFrom(...KEYS),
  method: fc.constantFrom('change', 'change', 'change', 'change', 'undo', 'undo', 'changeLater', 'remove'),
  change: fc.constantFrom(...(Object.keys(CHANGES) as Change[])),
  n: fc.nat(200),
  part: fc.constantFrom('all', 'all', ...(Object.keys(PARTS) as Part[])),
  read: fc.constantFrom('read', 'readLater'),
})

for (const mode of MODES) {
  test(`returns the present value through changes, undos, background work, migrations and moves, ${mode}`, async (t) => {
    const { service, sim } = await simulateService(t, mode)
    let kind = await service.deploy(releaseOf(0))
    for (const [i, step] of fc.sample(steps, STEPS).entries()) {
      const { key, method, change, n, part, read } = step
      const check = async (call: Promise<unknown>): Promise<void> =>
        assert.deepEqual(await service.run(call), returned, `step ${i}: ${JSON.stringify(step)}`)
      const readTimes = async (count: number): Promise<void> => {
        for (let done = 0; done < count; done++) await check(kind.get(key)[read](part))
      }
      await readTimes(3)
      const call = kind.get(key)[method](part, change, n)
      await (method === 'undo' ? service.run(assert.rejects(call, /half done/)) : check(call))
      await readTimes(2)
      await sim.advance(2 * LATER_MS)
      await readTimes(1)
      if ((i + 1) % STEPS_PER_RELEASE > 0) continue
      kind = await service.deploy(releaseOf((i + 1) / STEPS_PER_RELEASE))
      await readTimes(1)
    }
  })

  test(`undoes a call that takes its result out of the state, if that cannot be encoded, ${mode}`, async (t) => {
    const { service } = await simulateService(t, mode)
    const take = (board: Board) => Object.assign(Object(board.items.pop()), { run() {} })
    const kind = await service.deploy((cluster, setup) =>
      objects(cluster, KIND, { ...setup, initial: INITIAL, methods: { take, read: methods.read } }),
    )
    await service.run(
      assert.rejects(kind.get(KEYS[0]).take(), { ...INVALID, message: /take: the result\.run/ }),
    )
    assert.deepEqual(await service.run(kind.get(KEYS[0]).read('all')), INITIAL)
  })
}
