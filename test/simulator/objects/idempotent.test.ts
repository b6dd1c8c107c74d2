/** The option `idempotent`: which calls are repeated after they may have run, and which never are. */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { type Methods, type ObjectStorage, type Objects, objects } from 'folkmoot/objects'
import { memoryStorage } from 'folkmoot/simulator'
import { failureOf, overwrite, startApplication } from './application.ts'
import { KEYS, never, sleep } from './scene.ts'

interface Wallet {
  balance: number
  booked: string[]
}

const INITIAL: Wallet = { balance: 0, booked: [] }
const DECLARED = ['balance', 'book', 'refuse', 'crash', 'hang', 'forward', 'statement'] as const

/**
 * The first process only calls. `book` and `tip` are the same function, and only `book` is declared. In the
 * second kind, it is the other way round.
 */
async function startWallets(t: TestContext, holders: number) {
  const memory = memoryStorage()
  const faults: { write?: ObjectStorage['write']; read?: ObjectStorage['read'] } = {}
  const storage: ObjectStorage = {
    read: (...args) => (faults.read ?? memory.read)(...args),
    write: (...args) => (faults.write ?? memory.write)(...args),
    due: memory.due,
  }
  /** The processes in which each call has begun, by its ID. */
  const runs = new Map<string, string[]>()
  const methodsOf = (name: string, missing: Objects) => {
    const note = (id: string): void => void runs.set(id, [...(runs.get(id) ?? []), name])
    const book = async (wallet: Wallet, id: string, delayMs = 0): Promise<number> => {
      note(id)
      if (delayMs > 0) await sleep(delayMs)
      if (!wallet.booked.includes(id)) wallet.balance += 1
      wallet.booked = [...new Set([...wallet.booked, id])]
      return wallet.balance
    }
    return {
      book,
      tip: book,
      balance: (wallet) => wallet.balance,
      holder: () => name,
      mail: (_, id: string) => note(id),
      refuse(_, id: string, code: string) {
        note(id)
        throw Object.assign(new Error('잔액이 부족합니다'), { code })
      },
      crash(_, id: string) {
        note(id)
        return never()
      },
      hang(_, id: string) {
        note(id)
        return never()
      },
      async forward(_, id: string) {
        note(id)
        await missing.request('방', '', { timeout: 200 })
      },
      async *statement(_, id: string) {
        note(id)
        yield 1
        await never()
      },
    } satisfies Methods<Wallet>
  }
  type Wallets = Objects<ReturnType<typeof methodsOf>>
  const app = await startApplication(t, holders + 1, (cluster, name): Record<'wallets' | 'jars', Wallets> => {
    if (name === 'n1')
      return {
        wallets: objects<Wallets>(cluster, 'wallets', { idempotent: DECLARED }),
        jars: objects<Wallets>(cluster, 'jars', { idempotent: ['tip'] }),
      }
    const options = { storage, initial: INITIAL, methods: methodsOf(name, objects(cluster, 'missing')) }
    return {
      wallets: objects(cluster, 'wallets', { ...options, idempotent: DECLARED }),
      jars: objects(cluster, 'jars', { ...options, idempotent: ['tip'] }),
    }
  })
  const { sim, scene } = app
  const runsOf = (id: string): string[] => runs.get(id) ?? []
  return {
    ...app,
    ...app.of(sim.nodes[0]),
    memory,
    faults,
    runsOf,
    repeats: (kind = 'wallets') => scene.metric('objects.repeats', kind),
    correct: (kind: string, key: string, balance: number) =>
      sim.settled(overwrite(memory, kind, key, { balance, booked: [] })),
    /** Kills the process in which a call begins for this time. */
    async killAtRun(id: string, count = 1): Promise<void> {
      await sim.until(() => runsOf(id).length >= count, '15s')
      sim.nodes.find(({ name }) => name === runsOf(id)[count - 1])?.kill()
    },
  }
}

const lostResponse = (): Error => Object.assign(new Error('no response'), { code: 'ERR_STORE_UNAVAILABLE' })

describe('a stale copy', () => {
  for (const [caller, index] of [
    ['a gateway', 0],
    ['the holder', 1],
  ] as const)
    test(`fails no declared read or change of ${caller}`, async (t) => {
      const { sim, of, correct, runsOf, repeats } = await startWallets(t, 1)
      const wallet = of(sim.nodes[index]).wallets.get('지갑')
      await sim.settled(wallet.book('first'))
      assert.equal(await repeats(), 0)
      await correct('wallets', '지갑', 50)
      assert.equal(await sim.settled(wallet.balance()), 50)
      await correct('wallets', '지갑', 70)
      assert.equal(await sim.settled(wallet.book('second')), 71)
      assert.equal(runsOf('second').length, 2)
      assert.equal(await repeats(), 2)
      assert.equal(await repeats('jars'), 0)
    })

  for (const [kind, method] of [
    ['wallets', 'tip'],
    ['jars', 'book'],
    ['wallets', 'mail'],
  ] as const)
    test(`fails ${kind}.${method}, which is not declared, and names it`, async (t) => {
      const app = await startWallets(t, 1)
      const { sim } = app
      const stub = app[kind].get('지갑')
      await sim.settled(stub.book('first'))
      await app.correct(kind, '지갑', 50)
      const error = await sim.settled(failureOf(stub[method]('second')))
      assert.equal(error.cause?.code, 'ERR_OBJECT_STALE')
      assert.match(error.message, new RegExp(`${kind}.*${method}|${method}.*${kind}`))
      assert.equal(await sim.settled(stub.balance()), 50)
      assert.equal(app.runsOf('second').length, 1)
      assert.equal(await app.repeats(kind), 0)
    })

  test('ends a call at its timeout while the row stays locked, with pauses between the attempts', async (t) => {
    const { sim, wallets, faults, runsOf } = await startWallets(t, 1)
    faults.write = async (_, changes) => changes.map(() => false)
    const startedAt = sim.now
    const error = await sim.settled(failureOf(wallets.get('지갑', { timeout: 3_000 }).book('locked')))
    assert.ok(sim.now - startedAt <= 3_001, `${sim.now - startedAt} ms`)
    assert.equal(error.mayHaveRun, true)
    assert.match(error.message, /wallets.*book|book.*wallets/)
    const { length } = runsOf('locked')
    assert.ok(length >= 3 && length <= 60, `${length} runs`)
    await sim.advance('20s')
    assert.equal(runsOf('locked').length, length)
  })

  test('repeats the arguments and the headers of the call, although the caller has changed them since', async (t) => {
    const storage = memoryStorage()
    const { sim, of } = await startApplication(t, 1, (cluster) =>
      objects(cluster, 'notes', {
        storage,
        initial: { count: 0 },
        methods: {
          echo(note, words: string[]) {
            note.count += 1
            return [...words, this.headers.user]
          },
        },
        idempotent: ['echo'],
      }),
    )
    const [words, headers] = [['안녕'], { user: 'ada' }]
    const note = of(sim.nodes[0]).get('방', { headers })
    await sim.settled(note.echo(words))
    await sim.settled(overwrite(storage, 'notes', '방', { count: 5 }))
    const call = note.echo(words)
    words.push('later')
    headers.user = 'bob'
    assert.deepEqual(await sim.settled(call), ['안녕', 'ada'])
  })
})

describe('an unconfirmed write', () => {
  /** The write lands, its response is lost, and another writer has changed the row before it is read again. */
  async function loseNextResponse({ memory, faults }: Awaited<ReturnType<typeof startWallets>>, id: string) {
    faults.write = async (kind, changes, version) => {
      delete faults.write
      await memory.write(kind, changes, version)
      await overwrite(memory, kind, changes[0].key, { balance: 10, booked: [id] })
      throw lostResponse()
    }
  }

  test('repeats a declared call, whose change applies once', async (t) => {
    const app = await startWallets(t, 2)
    await loseNextResponse(app, 'order')
    assert.equal(await app.sim.settled(app.wallets.get('지갑').book('order')), 10)
    assert.equal(app.runsOf('order').length, 2)
    assert.equal(await app.repeats(), 1)
  })

  test('fails an undeclared call as one that may have run', async (t) => {
    const app = await startWallets(t, 2)
    await loseNextResponse(app, 'order')
    const error = await app.sim.settled(failureOf(app.wallets.get('지갑').tip('order')))
    assert.equal(error.cause?.code, 'ERR_OBJECT_UNCONFIRMED')
    assert.equal(error.mayHaveRun, true)
    assert.match(error.message, /wallets.*tip|tip.*wallets/)
    assert.equal(app.runsOf('order').length, 1)
  })
})

describe('a crash', () => {
  test('fails no declared call in flight, and runs no other call twice', async (t) => {
    const app = await startWallets(t, 3)
    const { sim, wallets, jars, runsOf } = app
    const [declared, others] = [
      [
        (key: string) => wallets.get(key).book(`a ${key}`, 500),
        (key: string) => jars.get(key).tip(`b ${key}`, 500),
      ],
      [
        (key: string) => wallets.get(`${key}+`).tip(`c ${key}`, 500),
        (key: string) => jars.get(`${key}+`).book(`d ${key}`, 500),
      ],
    ].map((calls) => Promise.allSettled(calls.flatMap((call) => KEYS.map(call))))
    await sim.advance(250)
    sim.nodes[2].kill()
    for (const result of await sim.settled(declared))
      assert.deepEqual(result, { status: 'fulfilled', value: 1 })
    const failures = (await sim.settled(others)).flatMap((one) =>
      one.status === 'rejected' ? one.reason : [],
    )
    const countOf = (letters: string, isCounted: (runs: string[]) => boolean): number =>
      [...letters].flatMap((letter) => KEYS.filter((key) => isCounted(runsOf(`${letter} ${key}`)))).length
    assert.equal(
      countOf('cd', ({ length }) => length !== 1),
      0,
    )
    assert.ok(failures.length > 0)
    assert.equal(
      failures.length,
      countOf('cd', ([name]) => name === 'n3'),
    )
    for (const { mayHaveRun, message } of failures) {
      assert.equal(mayHaveRun, true)
      assert.match(message, /wallets.*tip|tip.*wallets|jars.*book|book.*jars/)
    }
    for (const [letter, kind] of [
      ['a', 'wallets'],
      ['b', 'jars'],
    ]) {
      const repeated = countOf(letter, ({ length }) => length === 2)
      assert.ok(repeated > 0)
      assert.equal(await app.repeats(kind), repeated)
    }
  })

  test('ends two of four holders if the call itself causes it, and each later call has its own repeat', async (t) => {
    const { sim, wallets, runsOf, killAtRun } = await startWallets(t, 4)
    const failure = failureOf(wallets.get('지갑').crash('bug'))
    await killAtRun('bug', 1)
    await killAtRun('bug', 2)
    const error = await sim.settled(failure)
    assert.equal(error.mayHaveRun, true)
    assert.match(error.message, /wallets.*crash|crash.*wallets/)
    await sim.advance('30s')
    assert.equal(runsOf('bug').length, 2)

    const next = wallets.get('지갑').book('next', 100)
    await killAtRun('next')
    assert.equal(await sim.settled(next), 1)
  })

  test('is still survived by a call that has met a stale copy before', async (t) => {
    const { sim, wallets, correct, killAtRun, runsOf } = await startWallets(t, 3)
    await sim.settled(wallets.get('지갑').book('first'))
    await correct('wallets', '지갑', 50)
    const call = wallets.get('지갑').book('second', 100)
    await killAtRun('second', 2)
    assert.equal(await sim.settled(call), 51)
    assert.equal(runsOf('second').length, 3)
  })

  test('counts once for a call that has met a stale copy between two crashes', async (t) => {
    const { sim, wallets, correct, killAtRun, runsOf } = await startWallets(t, 4)
    const failure = failureOf(wallets.get('지갑').book('order', 100))
    await killAtRun('order', 1)
    await sim.until(() => runsOf('order').length === 2)
    await correct('wallets', '지갑', 50)
    await killAtRun('order', 3)
    assert.equal((await sim.settled(failure)).mayHaveRun, true)
    assert.equal(runsOf('order').length, 3)
  })

  test('is not hidden by a later stale copy, which would say that nothing was stored', async (t) => {
    const { sim, wallets, faults, killAtRun, runsOf } = await startWallets(t, 2)
    const failure = failureOf(wallets.get('지갑').book('order', 100))
    await killAtRun('order')
    faults.write = async (_, changes) => changes.map(() => false)
    const error = await sim.settled(failure)
    assert.ok(runsOf('order').length > 2)
    assert.equal(error.mayHaveRun, true)
    assert.notEqual(error.cause?.code, 'ERR_OBJECT_STALE')
  })

  test('repeats no stream, whose parts the caller has seen', async (t) => {
    const { sim, wallets, killAtRun, runsOf } = await startWallets(t, 2)
    const parts = wallets.stream('지갑').statement('export')[Symbol.asyncIterator]()
    assert.deepEqual(await sim.settled(parts.next()), { done: false, value: 1 })
    const failure = failureOf(parts.next())
    await killAtRun('export')
    assert.equal((await sim.settled(failure)).mayHaveRun, true)
    assert.equal(runsOf('export').length, 1)
  })
})

describe('after an attempt that may have run, the final error says so', () => {
  type App = Awaited<ReturnType<typeof startWallets>>
  /** Each keeps the second attempt from running. */
  const OBSTACLES: Record<string, (app: App) => unknown> = {
    'no holder is left': ({ sim }) => sim.nodes.slice(1).map((node) => node.kill()),
    'the storage is down': ({ memory }) => Object.assign(memory, { isDown: true }),
    'the storage refuses the load': ({ faults }) =>
      Object.assign(faults, {
        read: async (_: string, keys: string[]) => keys.map(() => new Error('denied')),
      }),
  }
  for (const [name, obstruct] of Object.entries(OBSTACLES))
    test(`if ${name}`, async (t) => {
      const app = await startWallets(t, 2)
      const { sim, wallets } = app
      const failure = failureOf(wallets.get('지갑').book('order', 100))
      await app.killAtRun('order')
      obstruct(app)
      const error = await sim.settled(failure)
      assert.equal(app.runsOf('order').length, 1)
      assert.equal(error.mayHaveRun, true)
      assert.match(error.message, /wallets.*book|book.*wallets/)

      // The same obstacle alone.
      const other = await sim.settled(failureOf(wallets.get('지갑').book('other')))
      assert.equal(other.mayHaveRun, false)
      assert.match(other.message, /wallets.*book|book.*wallets/)
      assert.deepEqual(app.runsOf('other'), [])
    })
})

describe('a declared call is not repeated', () => {
  test('if its method throws', async (t) => {
    const { sim, wallets, runsOf, repeats } = await startWallets(t, 2)
    const call = wallets.get('지갑').refuse('order', 'TOO_POOR')
    await assert.rejects(sim.settled(call), { code: 'TOO_POOR', message: '잔액이 부족합니다' })
    assert.equal(runsOf('order').length, 1)
    assert.equal(await repeats(), 0)
  })

  // A method that throws the `cause` of its own failed call has such a code.
  for (const code of ['ERR_OBJECT_STALE', 'ERR_OBJECT_UNCONFIRMED'])
    test(`if its method throws an error with the code ${code}`, async (t) => {
      const { sim, wallets, runsOf } = await startWallets(t, 2)
      await assert.rejects(sim.settled(wallets.get('지갑').refuse('order', code)), /잔액이 부족합니다/)
      assert.equal(runsOf('order').length, 1)
    })

  test('if its method throws the failure of a call that it has made', async (t) => {
    const { sim, wallets, runsOf } = await startWallets(t, 2)
    const error = await sim.settled(failureOf(wallets.get('지갑').forward('order')))
    assert.equal(error.mayHaveRun, true)
    assert.equal(runsOf('order').length, 1)
  })

  test('if the database refuses its state', async (t) => {
    const { sim, wallets, faults, runsOf, repeats } = await startWallets(t, 2)
    faults.write = async (_, changes) => changes.map(() => new Error('a constraint is violated'))
    const error = await sim.settled(failureOf(wallets.get('지갑').book('order')))
    assert.match(error.message, /a constraint is violated/)
    assert.equal(runsOf('order').length, 1)
    assert.equal(await repeats(), 0)
  })

  test('after its timeout', async (t) => {
    const { sim, wallets, runsOf, repeats } = await startWallets(t, 2)
    const error = await sim.settled(failureOf(wallets.get('지갑', { timeout: 1_000 }).hang('order')))
    assert.equal(error.reason, 'timeout')
    assert.equal(error.mayHaveRun, true)
    assert.match(error.message, /wallets.*hang|hang.*wallets/)
    assert.equal(runsOf('order').length, 1)
    assert.equal(await repeats(), 0)
  })

  test('after its signal has aborted', async (t) => {
    const { sim, wallets, runsOf, killAtRun } = await startWallets(t, 2)
    const controller = new AbortController()
    const reason = new Error('the user has left')
    const call = wallets.get('지갑', { signal: controller.signal }).book('order', 100)
    const rejected = assert.rejects(call, (error) => error === reason)
    await killAtRun('order')
    await sim.advance(5)
    controller.abort(reason)
    await sim.settled(rejected)
    await sim.advance('30s')
    assert.equal(runsOf('order').length, 1)
  })
})

test('keeps the list as it was at objects(), and uses the list of the caller', async (t) => {
  const storage = memoryStorage()
  const methods = {
    read: ({ count }: { count: number }) => count,
    add: (one: { count: number }) => ++one.count,
  }
  const { sim, of } = await startApplication(t, 2, (cluster, name) => {
    if (name === 'n1') return objects<Objects<typeof methods>>(cluster, 'counters')
    const idempotent: ('read' | 'add')[] = ['read']
    const counters = objects(cluster, 'counters', { storage, initial: { count: 0 }, methods, idempotent })
    idempotent[0] = 'add'
    return counters
  })
  const [ofGateway, ofHolder] = sim.nodes.map((node) => of(node).get('방'))
  const afterUpdate = async <Result>(call: () => Promise<Result>): Promise<Result> => {
    await sim.settled(ofHolder.read())
    await sim.settled(overwrite(storage, 'counters', '방', { count: 7 }))
    return sim.settled(call())
  }
  assert.equal(await afterUpdate(ofHolder.read), 7)
  for (const call of [ofHolder.add, ofGateway.read])
    assert.equal((await afterUpdate(() => failureOf(call()))).cause?.code, 'ERR_OBJECT_STALE')
})

test('throws for a list that is wrong, and checks its names as types', async (t) => {
  const { sim } = await startApplication(t, 1, () => undefined)
  const { cluster } = sim.nodes[0]
  const options = { initial: { count: 0 }, methods: { read: ({ count }: { count: number }) => count } }
  const { initial, methods } = options
  type Counters = Objects<typeof methods>
  const invalid = { code: 'ERR_INVALID_ARGUMENT', message: /idempotent/ }
  // @ts-expect-error: no method has this name
  assert.throws(() => objects(cluster, 'a', { initial, methods, idempotent: ['raed'] }), invalid)
  // @ts-expect-error: it must be a list
  assert.throws(() => objects(cluster, 'a', { ...options, idempotent: true }), invalid)
  // @ts-expect-error: it must be a list
  assert.throws(() => objects<Counters>(cluster, 'a', { idempotent: 'read' }), invalid)
  // @ts-expect-error: a name is a string
  assert.throws(() => objects<Counters>(cluster, 'a', { idempotent: [1] }), invalid)
  // @ts-expect-error: only the types can tell a gateway that no method has this name
  objects<Counters>(cluster, 'b', { idempotent: ['raed'] })
  const counters = objects(cluster, 'a', { ...options, idempotent: ['read'] })
  // @ts-expect-error: it would cover all methods of the stub
  assert.throws(() => counters.get('방', { idempotent: true }), invalid)
  assert.equal(await sim.settled(counters.get('방').read()), 0)
})
