/** A gateway that awaits a session store or an audit log between a call and its first read. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SeededRandom } from '../../../src/util/random.ts'
import { scene, sleep, times } from './job-scene.ts'

/** The budget in a container of 256 MiB. */
const GATEWAY = { messagingMemoryLimit: 64 * 2 ** 20 }
const PATIENT = { stream: true, timeout: 600_000 } as const

for (const [name, readers, startMs] of [
  ['at random times', 300, (random: SeededRandom) => random.below(4_000)],
  ['together', 300, () => 0],
  ['in turn', 400, (_: SeededRandom, i: number) => 3 * i],
] as const)
  test(`none of ${readers} slow downloads that begin ${name} is cut off if the gateway awaits something before it reads`, async (t) => {
    const { sim, a, b } = await scene(t, GATEWAY, 2)
    const random = new SeededRandom(1)
    const block = new Uint8Array(65_536)
    b.subscribe('file', async function* () {
      await sleep(20 + random.below(60))
      for (let i = 0; i < 10; i++) yield block
    })
    const download = async (i: number) => {
      await sleep(startMs(random, i))
      const parts = await a.request('n2', 'file', '', PATIENT)
      await sleep(50)
      let count = 0
      for await (const _ of parts) count += await sleep(1_200).then(() => 1)
      return count
    }
    const counts = await sim.settled(Promise.all(times(readers, (i) => download(i).catch(() => 0))), '17s')
    assert.equal(counts.filter((count) => count !== 10).length, 0)
  })
