/**
 * The memory that links retain at each documented limit, and beyond it: the heap and the buffers
 * after a garbage collection. An extended run applies ten times the load, and adds the variants.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { encodeFrame, FRAME } from '../../../src/links/frames/protocol.ts'
import type { End } from '../../support/link-world.ts'
import { IS_FULL_MATRIX } from '../../support/scale.ts'
import { dial, HELLO, MiB, numbers, pair } from '../../unit/links/scene.ts'

setFlagsFromString('--expose-gc')
const collect: () => void = runInNewContext('gc')

const OVERLOAD = IS_FULL_MATRIX ? 10 : 2

async function retainedMiB(): Promise<number> {
  for (let i = 0; i < 2; i++) {
    collect()
    await turn()
  }
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return (heapUsed + arrayBuffers) / MiB
}

type Scene = Awaited<ReturnType<typeof pair>>

interface Limit {
  readonly limitMiB: number
  /** A wider limit on the same kind of memory as another one. */
  readonly isVariant?: true
  /** Returns a function that applies as much load as reaches the limit. */
  prepare(scene: Scene): Promise<() => Promise<unknown>>
}

/** The pending calls of a database that hangs. */
const stuck: unknown[] = []
const hang = async () => void (await new Promise((resolve) => stuck.push(resolve)))

/** Peers that ignore throttles, and send `count` messages each. */
function flood(peers: number, count: number, bytes: number, topics: number): Limit['prepare'] {
  return async ({ world, a, b }) => {
    for (const topic of numbers(topics)) b.subscribe(topic, hang)
    const ends: End[] = []
    for (let i = 0; i < peers; i++) ends.push(await dial(a.host))
    for (const end of ends) end.write(HELLO)
    const perWrite = Math.ceil(MiB / (bytes + 100))
    const payload = new Uint8Array(bytes)
    let sent = 0
    return async () => {
      for (let i = 0; i < count; i += perWrite) {
        const frames = numbers(perWrite).map(() =>
          encodeFrame(FRAME.message, 0, String(sent++ % topics), payload),
        )
        for (const end of ends) end.write(Buffer.concat(frames))
        await world.run(2)
        // A peer that reads lets the relay know how far the main thread is.
        for (const link of b.links.receiver.links) link.sendCredit()
      }
      assert.ok(ends.every((end) => !end.isClosed))
    }
  }
}

const LIMITS: Record<string, Limit> = {
  'small messages queued for one topic, between other buffers': {
    limitMiB: 32,
    async prepare({ a, b }) {
      b.block()
      return async () => {
        for (let i = 0; i < 105_000; i++) {
          void a.publish('echo', `user:${i}`)
          Buffer.allocUnsafe(2_000)
        }
      }
    },
  },
  'small messages queued for one peer, each on another topic': {
    limitMiB: 64,
    async prepare({ a, b }) {
      b.block()
      let topic = 0
      return async () => {
        for (let i = 0; i < 105_000; i++) void a.publish(`room ${topic++}`, 'text', 'b')
      }
    },
  },
  'small requests queued for one topic': {
    limitMiB: 32,
    async prepare({ a, b }) {
      b.block()
      return async () => {
        for (let i = 0; i < 33_000; i++) a.request('b', 'echo', 'key').catch(() => undefined)
      }
    },
  },
  'messages queued in the process': {
    isVariant: true,
    limitMiB: 256,
    async prepare({ world, a }) {
      const names = numbers(10)
      for (const name of names) world.add(name).block()
      const payload = new Uint8Array(2_000)
      return async () => {
        for (let i = 0; i < 120_000; i++) void a.publish('news', payload, names[i % 10])
      }
    },
  },
  'running and waiting small messages of one sender': {
    limitMiB: 128,
    prepare: flood(1, 210_000, 10, 20_000),
  },
  'running and waiting messages of all senders': {
    isVariant: true,
    limitMiB: 512,
    prepare: flood(5, 2_000, 60_000, 10),
  },
  'responses for a peer that does not read': {
    limitMiB: 64,
    async prepare({ world, a, b }) {
      const response = new Uint8Array(60_000)
      b.subscribe('get', () => world.sleep(10).then(() => response))
      const end = await dial(a.host)
      end.write(HELLO)
      b.subscribe('other', () => world.sleep(10).then(() => response))
      let id = 0
      return async () => {
        const topics = numbers(1_200).map((_, index) => (index % 2 === 0 ? 'get' : 'other'))
        end.write(Buffer.concat(topics.map((topic) => encodeFrame(FRAME.request, ++id, topic))))
        await world.run(100)
      }
    },
  },
  '2,048 handshakes with a process of 10,000 topics, at 8 KiB each': {
    limitMiB: 16,
    async prepare({ world, b }) {
      for (const topic of numbers(10_000)) b.record(topic)
      const hosts = numbers(8).map((name) => world.addUnlisted(name).host)
      return async () => {
        for (let i = 0; i < 2_048; i++) await dial(hosts[i % 8])
        world.forgetClosedConnections()
        assert.equal(b.links.describe().filter(({ state }) => state === 'connecting').length, 2_048)
      }
    },
  },
  '16,384 inbound links, at 8 KiB each': {
    isVariant: true,
    limitMiB: 128,
    async prepare({ world, a, b }) {
      const open: End[] = []
      return async () => {
        // Silent links of a sender that has dialled again would be closed as abandoned.
        for (const end of open) end.write(encodeFrame(FRAME.credit))
        for (let i = 0; i < 16_384; i += 128) {
          const ends = await Promise.all(numbers(128).map(() => dial(a.host)))
          for (const end of ends) end.write(HELLO)
          await world.run(2)
          open.push(...ends.filter((end) => !end.isClosed))
        }
        world.forgetClosedConnections()
        assert.equal(b.links.describe().length, 16_384)
      }
    },
  },
}

for (const [name, { limitMiB, isVariant, prepare }] of Object.entries(LIMITS)) {
  if (isVariant && !IS_FULL_MATRIX) continue
  test(`retains at most twice ${limitMiB} MiB for ${name}`, async (t) => {
    const scene = await pair()
    scene.b.onLost = () => undefined
    const load = await prepare(scene)
    const before = await retainedMiB()
    const retained: number[] = []
    for (let round = 1; round <= OVERLOAD; round++) {
      await load()
      await scene.world.run(10)
      if (round === 1 || round === OVERLOAD) retained.push(Math.round((await retainedMiB()) - before))
    }
    t.diagnostic(`${retained[0]} MiB at the limit, ${retained[1]} MiB at ${OVERLOAD} times the load`)
    stuck.length = 0
    await scene.a.links.close(new Error('the test has ended'))
    assert.ok(Math.max(...retained) <= 2 * limitMiB, `${retained} MiB`)
    assert.ok(retained[1] >= limitMiB / 4, `the load has not reached the limit: ${retained} MiB`)
  })
}
