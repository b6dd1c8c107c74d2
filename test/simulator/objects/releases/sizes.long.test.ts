/** The limit of 8 MiB holds for each change, and never locks a state out. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { INVALID, KIND, type Setup } from './service.ts'
import { MODES, simulateService } from './simulated-service.ts'

const MAX_STATE_BYTES = 8 * 2 ** 20
const TOO_LARGE = { ...INVALID, message: /exceeds the limit/ }
const listOf = <Item>(length: number, itemOf: (i: number) => Item): Item[] =>
  Array.from({ length }, (_, i) => itemOf(i))

/** Each is just above the limit as JSON, and much smaller by a naive estimate. */
const OVERSIZED: Record<string, () => unknown> = {
  fractions: () => listOf(470_000, (i) => 1 / (i + 3)),
  'dates below a long name': () => ({ ['page'.repeat(100)]: listOf(22_000, (i) => new Date(i)) }),
  'Korean text': () => '가'.repeat(MAX_STATE_BYTES / 3 + 1),
  'control characters': () => '\u0001'.repeat(MAX_STATE_BYTES / 6 + 1),
  bytes: () => new Uint8Array(MAX_STATE_BYTES * 0.76),
  'a shared object': () => Array(9).fill({ text: 'x'.repeat(2 ** 20) }),
}

const release = (more: object) => (cluster: Cluster, setup: Setup) =>
  objects(cluster, KIND, {
    ...setup,
    initial: { ...more, text: '', list: [] as unknown[] },
    methods: {
      grow: (state, form: string) => state.list.push(OVERSIZED[form]()),
      write(state, length: number) {
        state.text = 'x'.repeat(length)
        return length
      },
      tidy(state) {
        state.list = state.list.filter(Boolean)
        return state.list.length
      },
      add: (state) => state.list.push(1),
      fail(state): void {
        state.list.push(1)
        throw new Error('declined')
      },
    },
  })

for (const mode of MODES)
  describe(mode, () => {
    test('refuses a state above the limit, whatever it consists of', async (t) => {
      const { service } = await simulateService(t, mode)
      const page = (await service.deploy(release({}))).get('a')
      for (const form of Object.keys(OVERSIZED))
        await assert.rejects(service.run(page.grow(form)), TOO_LARGE, form)
      assert.equal(await service.run(page.tidy()), 0)
    })

    test('reads, undoes and clears a state that a new property has taken above the limit', async (t) => {
      const { service } = await simulateService(t, mode)
      await service.run((await service.deploy(release({}))).get('a').write(MAX_STATE_BYTES - 200))
      const page = (await service.deploy(release({ greeting: '안녕하세요 '.repeat(50) }))).get('a')
      assert.equal(await service.run(page.tidy()), 0)
      await assert.rejects(service.run(page.fail()), /declined/)
      await assert.rejects(service.run(page.add()), TOO_LARGE)
      await service.idle()
      assert.equal(await service.run(page.tidy()), 0)
      assert.equal(await service.run(page.write(0)), 0)
      assert.equal(await service.run(page.add()), 1)
    })
  })
