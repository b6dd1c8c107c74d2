/** Presence in real processes: two members, and a third that two processes share. */
import assert from 'node:assert/strict'
import { type ChildProcess, fork } from 'node:child_process'
import { type TestContext, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { eventually } from '../../support/eventually.ts'
import { DETECTING, folderOf } from '../../support/local.ts'
import { Calls, kill, killAtExit } from '../../support/processes/child-process.ts'
import type { PresenceFunctions } from './program.ts'

const ENTRIES = 1_500
/** The benchmark measures the aim of 1 s. This limit only tells detection from the timeout of 30 s. */
const MAX_REMOVAL_MS = 20_000

class Deployment {
  readonly running = new Map<string, { calls: Calls<PresenceFunctions>; child: ChildProcess }>()
  readonly #t: TestContext
  readonly #share: string
  readonly #addresses = new Map<string, string>()

  constructor(t: TestContext) {
    this.#t = t
    this.#share = folderOf(t, 'share-')
  }

  /** The ID begins with the name of the member. */
  async start(id: string): Promise<void> {
    const [nodeName] = id.split(' ')
    const child = fork(new URL('./program.js', import.meta.url), { serialization: 'advanced' })
    killAtExit(child)
    this.#t.after(() => kill(child))
    const calls = new Calls<PresenceFunctions>(child, id)
    await calls.ready
    const address = await calls.call('start', id, ENTRIES, {
      ...DETECTING,
      nodeName,
      bind: '127.0.0.1:0',
      threads: 'one',
      leavePropagateDelay: 100,
      seeds: [...this.#addresses].filter(([name]) => name !== nodeName).map(([, seed]) => seed),
      share: nodeName === 'shared' ? this.#share : undefined,
    })
    this.#addresses.set(nodeName, address)
    this.running.set(id, { calls, child })
  }

  take(id: string) {
    const one = this.running.get(id) ?? assert.fail(`${id} does not run`)
    this.running.delete(id)
    return one
  }

  /** Waits until all list the entries of the running processes, and returns what they have removed. */
  async agreed() {
    const expected = Object.fromEntries([...this.running.keys()].map((id) => [id, ENTRIES]))
    const removals = []
    for (const [id, { calls }] of this.running) {
      let counts = {}
      const agrees = async () => {
        counts = await calls.call('counts')
        return isDeepStrictEqual(counts, expected)
      }
      await eventually(() => `${id} lists ${JSON.stringify(counts)}`, agrees, { every: 20 })
      removals.push(...(await calls.call('takeRemovals')))
    }
    return removals
  }
}

test('hides no live entry in a rolling restart, and removes those of killed processes', async (t) => {
  const deployment = new Deployment(t)
  const { running } = deployment
  for (const id of ['a 1', 'b 1', 'shared 1', 'shared 2']) await deployment.start(id)
  assert.deepEqual(await deployment.agreed(), [])
  const keysOf = (removals: { key: string }[]) => [...new Set(removals.map(({ key }) => key))]

  // The first process of the share is its host, and the newest one takes over.
  for (const [old, next] of [
    ['a 1', 'a 2'],
    ['shared 1', 'shared 3'],
    ['shared 2', 'shared 4'],
  ]) {
    if (old.startsWith('shared')) await deployment.start(next)
    assert.equal(await deployment.take(old).calls.call('drain'), 'done')
    if (!running.has(next)) await deployment.start(next)
    assert.deepEqual(keysOf(await deployment.agreed()), [old])
  }

  await deployment.start('shared 5')
  await deployment.agreed()
  for (const [id, role] of [
    ['shared 4', 'an attached process'],
    ['shared 3', 'the host of a share'],
    ['b 1', 'a member'],
  ]) {
    const { calls, child } = deployment.take(id)
    await eventually(`${id} is watched`, async () => (await calls.call('watchers')) === 2)
    const killedAt = Date.now()
    await kill(child)
    const removals = await deployment.agreed()
    const ms = Math.max(...removals.filter(({ key }) => key === id).map(({ at }) => at - killedAt))
    t.diagnostic(`the entries of ${role} were gone after ${ms} ms. Removed: ${keysOf(removals)}`)
    assert.ok(ms < MAX_REMOVAL_MS)
    // Other members can see a failure of the whole member when its host is killed.
    if (id !== 'shared 3') assert.deepEqual(keysOf(removals), [id])
  }
})
