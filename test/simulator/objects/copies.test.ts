/** Objects keep a copy of what the application passes, and pass on copies of what they keep. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { type ObjectStorage, type Objects, objects } from 'folkmoot/objects'
import { memoryStorage } from 'folkmoot/simulator'
import { startApplication } from './application.ts'
import { Auctions, MODES } from './auctions.ts'
import { sleep } from './scene.ts'

const partsOf = () => ({
  at: new Date(5),
  bytes: Uint8Array.of(1, 2),
  buffer: Buffer.from('가'),
  seats: new Map([['가', { rows: [1] }]]),
  users: new Set([{ name: 'ada' }]),
  nested: { lists: [[1]] },
})

type Parts = ReturnType<typeof partsOf>

/** Each changes one part in place. */
const CHANGES: Record<string, (parts: Parts) => unknown> = {
  'a Date': ({ at }) => at.setTime(at.getTime() + 1),
  'a Uint8Array': ({ bytes }) => bytes[0]++,
  'a Buffer': ({ buffer }) => buffer[0]++,
  'a value of a Map': ({ seats }) => seats.get('가')?.rows.push(2),
  'a member of a Set': ({ users }) => [...users].map((user) => (user.name += '!')),
  'a nested array': ({ nested }) => nested.lists[0].push(2),
}

function changeAll(parts: Parts): Parts {
  for (const change of Object.values(CHANGES)) change(parts)
  return parts
}

const METHODS = {
  read: (parts: Parts) => parts,
  change: (parts: Parts, name: string) => void CHANGES[name](parts),
  changeAndThrow(parts: Parts): void {
    changeAll(parts)
    throw new Error('on purpose')
  },
}

for (const mode of MODES)
  describe(mode, () => {
    const storageOf = () => (mode === 'in memory' ? undefined : memoryStorage())

    test('keeps initial and the methods as they were at objects(), and gives each key its own state', async (t) => {
      const storage = storageOf()
      const { sim, of } = await startApplication(t, 1, (cluster) => {
        const options = { storage, initial: partsOf(), methods: { ...METHODS } }
        const kind = objects(cluster, 'parts', options)
        changeAll(options.initial)
        options.methods.read = () => assert.fail('a later method has run')
        return kind
      })
      const kind = of(sim.nodes[0])
      for (const name of Object.keys(CHANGES)) await sim.settled(kind.get('하나').change(name))
      assert.deepEqual(await sim.settled(kind.get('둘').read()), partsOf())
      assert.deepEqual(await sim.settled(kind.get('하나').read()), changeAll(partsOf()))
    })

    test('notices each change in place, and undoes such changes again and again', async (t) => {
      const storage = storageOf()
      const { sim, of } = await startApplication(t, 1, (cluster) =>
        objects(cluster, 'parts', { storage, initial: partsOf(), methods: METHODS, idleTimeout: 1_000 }),
      )
      for (const [name, change] of Object.entries(CHANGES)) {
        const stub = of(sim.nodes[0]).get(name)
        const expected = partsOf()
        // The state comes from `initial` at first, and then from a close.
        for (let round = 0; round < 2; round++) {
          for (let i = 0; i < 2; i++) {
            await assert.rejects(sim.settled(stub.changeAndThrow()), /on purpose/)
            await sim.settled(stub.change(name))
            change(expected)
          }
          await sim.advance('3s')
          assert.deepEqual(await sim.settled(stub.read()), expected, name)
        }
      }
    })

    test('shares no argument and no result with a caller in the process of the object', async (t) => {
      const service = await Auctions.start(t, mode)
      const { scene } = service
      for (const node of scene.nodes) {
        const stub = service.kindOf(node).get('방')
        const argument = partsOf()
        const calls = Promise.all([stub.add(50), stub.note(argument)])
        changeAll(argument)
        const [, result] = await service.run(calls)
        assert.deepEqual(result, partsOf())
        changeAll(Object(result))
        assert.deepEqual((await service.run(stub.read())).note, partsOf())
      }
    })

    test('takes the arguments of a watch and a stream at the call, and gives each loop its own results', async (t) => {
      const storage = storageOf()
      const { sim, of } = await startApplication(t, 1, (cluster) =>
        objects(cluster, 'rooms', {
          storage,
          initial: { count: 0 },
          methods: {
            add: (room) => ++room.count,
            // Each read uses up its argument.
            view: ({ count }, words: string[]) => ({ count, words: words.splice(0) }),
            async *repeat(_, words: string[]) {
              for (; words.length < 3; words.push('또')) yield words
            },
          },
        }),
      )
      const rooms = of(sim.nodes[0])
      const words = ['안녕']
      const watches = [rooms.watch('방').view(words), rooms.watch('방').view(words)]
      const stream = rooms.stream('방').repeat(words)
      words.push('later')
      for (const count of [0, 1, 2]) {
        const reads = await sim.settled(Promise.all(watches.map((watch) => watch.next())))
        for (const { value } of reads) {
          assert.deepEqual(value, { count, words: ['안녕'] })
          value.words.push('seen')
        }
        await sim.settled(rooms.get('방').add())
      }
      const parts: string[][] = []
      const read = async (): Promise<void> => {
        for await (const part of stream) parts.push(part)
      }
      await sim.settled(read())
      assert.deepEqual(parts, [['안녕'], ['안녕', '또']])
    })
  })

test('keeps the result of keep as it was at the close', async (t) => {
  const closed: Parts[] = []
  const { sim, of } = await startApplication(t, 1, (cluster) =>
    objects(cluster, 'parts', {
      idleTimeout: 1_000,
      open: ({ state }: { state?: Parts | undefined }) => state ?? partsOf(),
      keep(parts: Parts) {
        closed.push(parts)
        return parts
      },
      methods: METHODS,
    }),
  )
  const stub = of(sim.nodes[0]).get('방')
  await sim.settled(stub.read())
  await sim.advance('3s')
  assert.equal(closed.map(changeAll).length, 1)
  assert.deepEqual(await sim.settled(stub.read()), partsOf())
})

test('shares no bytes of a state with its storage', async (t) => {
  const loaded = Uint8Array.of(0)
  const written: unknown[] = []
  const storage: ObjectStorage = {
    read: async (_, keys) => keys.map(() => ({ version: 'first', state: loaded })),
    async write(_, changes) {
      await sleep(100)
      written.push(...changes.map(({ state }) => state?.[0]))
      return changes.map(() => true)
    },
    async *due() {},
  }
  const { sim, of } = await startApplication(t, 1, (cluster) =>
    objects(cluster, 'documents', {
      storage,
      open: ({ state }: { state?: Uint8Array | undefined }) => ({ bytes: state ?? assert.fail() }),
      keep: ({ bytes }) => bytes,
      methods: { edit: ({ bytes }) => ++bytes[0] },
    }),
  )
  const stub = of(sim.nodes[0]).get('문서')
  const first = stub.edit()
  await sim.advance(50)
  assert.deepEqual(await sim.settled(Promise.all([first, stub.edit()])), [1, 2])
  assert.deepEqual(written, [1, 2])
  assert.equal(loaded[0], 0)
})

test('keeps the tags of a kind as they were at objects()', async (t) => {
  const { sim, of } = await startApplication(t, 0, (cluster, name) => {
    const tags = { role: 'web' }
    const holder = name === 'n1' ? {} : { initial: {}, methods: { name: () => name } }
    const kind = objects<Objects<{ name(): string }>>(cluster, 'rooms', { ...holder, tags })
    tags.role = 'db'
    return kind
  })
  const [gateway] = await sim.start(1)
  await sim.advance('2s')
  await sim.start(1, { tags: { role: 'web' } })
  assert.equal(await sim.settled(of(gateway).get('방').name()), 'n2')
})
