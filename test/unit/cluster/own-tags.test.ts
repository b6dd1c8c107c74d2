/** The tags that a process sends while changes overlap, time out or are refused. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { OwnTags, type OwnTagsContext } from '../../../src/cluster/own-tags.ts'
import { BroadcastTimeout, ClusterClosed, TagsTooLarge } from '../../../src/errors/errors.ts'
import { type ClusterOptions, validateOptions } from '../../../src/options/options.ts'

type Tags = Record<string, string>

/** `reply()` settles a command, by default the oldest, and returns the names of its tags. */
function scene(options: ClusterOptions = {}, shown: Tags = { old: '1' }) {
  const pending: { tags: Tags; operator?: object; settle(error?: Error): void }[] = []
  const warnings: string[] = []
  const kept: Tags[] = []
  const state: { hasLeft?: true; ofProcess?: Tags } = {}
  const actorClient = {
    actors: { processTags: () => state.ofProcess },
    assertNotLeft: (call: string) => assert.ok(!state.hasLeft, new ClusterClosed(call)),
    ask: async (_call: string, command: { type: string; tags: Tags }) =>
      command.type === 'keep-tags'
        ? kept.push(command.tags)
        : new Promise((resolve, reject) =>
            pending.push({ ...command, settle: (error) => (error ? reject(error) : resolve(null)) }),
          ),
  }
  const settings = validateOptions({ nodeName: 'a', bind: '127.0.0.1', ...options }, '')
  const own = new OwnTags({
    settings,
    actorClient,
    mirror: { member: () => ({ tags: shown }) },
    showWarning: (text: string) => warnings.push(text),
  } as unknown as OwnTagsContext)
  own.begin(options.tags ?? {})
  const reply = async (error?: Error, index = 0) => {
    await setImmediate()
    const [{ tags, operator, settle }] = pending.splice(index, 1)
    settle(error)
    await setImmediate()
    return Object.keys(tags).join() + (operator ? ' by an operator' : '')
  }
  return { own, reply, pending, warnings, kept, state, shown }
}

const [TIMEOUT, TOO_LARGE, OTHER] = [new BroadcastTimeout('tags'), new TagsTooLarge(2, 1), new RangeError()]
const outcome = (promise: Promise<unknown>) => promise.catch((error: unknown) => error)

for (const error of [undefined, TIMEOUT, TOO_LARGE, OTHER]) {
  const [name, isInForce] = [error?.name ?? 'success', error === undefined || error === TIMEOUT]

  test(`builds a drain on the tags in force after ${name}`, async () => {
    const { own, reply } = scene()
    const set = outcome(own.set({ next: '1' }))
    await reply(error)
    const drained = outcome(own.setDraining())
    assert.deepEqual(await reply(error), isInForce ? 'next,draining' : 'old,draining')
    assert.deepEqual([await set, await drained], [error, error === OTHER ? error : error === undefined])
  })

  test(`shares one change among calls of setReady(), and ${isInForce ? 'is ready' : 'can repeat it'} after ${name}`, async () => {
    const { own, reply, pending } = scene({ ready: false }, { old: '1', starting: 'true' })
    const calls = [own.setReady(), own.setReady()].map(outcome)
    assert.deepEqual(
      [await reply(error), await Promise.all(calls), own.isStarting],
      ['old', [error, error], !isInForce],
    )
    const again = own.setReady()
    if (!isInForce) await reply()
    assert.deepEqual([await again, pending], [undefined, []])
  })
}

for (const error of [TOO_LARGE, TIMEOUT])
  test(`${error === TOO_LARGE ? 'repeats' : 'ends'} a drain after ${error.name} if the change before it was refused`, async () => {
    const { own, reply } = scene()
    void outcome(own.set({ large: '1' }))
    await setImmediate()
    const drained = own.setDraining()
    assert.deepEqual([await reply(TOO_LARGE), await reply(error)], ['large', 'large,draining'])
    if (error === TOO_LARGE) assert.equal(await reply(), 'old,draining')
    assert.equal(await drained, error === TOO_LARGE)
  })

test('keeps the later of two changes whose replies overtake each other', async () => {
  const { own, reply } = scene()
  for (const name of ['one', 'two']) void outcome(own.set({ [name]: '1' }))
  await reply(undefined, 1)
  await reply(OTHER)
  void own.setDraining()
  assert.equal(await reply(), 'two,draining')
})

test('does not become ready during a drain, or after a leave', async () => {
  const { own, reply, state, warnings } = scene({ ready: false })
  void own.setDraining()
  await reply()
  await own.setReady()
  void own.set({ draining: 'true', starting: 'true', next: '1' })
  assert.deepEqual([await reply(), warnings], ['next,starting,draining', []])
  state.hasLeft = true
  await assert.rejects(own.setReady(), ClusterClosed)
})

test('takes tags of 512 bytes, and saves no larger ones', async () => {
  const { own, reply, kept } = scene()
  await assert.rejects(own.set({ k: 'x'.repeat(506) }), TagsTooLarge)
  void own.set({ k: 'x'.repeat(505) })
  assert.deepEqual([await reply(), kept.length], ['k', 1])
})

for (const name of ['starting', 'draining', 'host-stalled']) {
  test(`drops ${name} if it is copied from the member, but keeps the application's own`, async () => {
    const { own, reply, shown, warnings } = scene({ hostStall: { action: 'report' } })
    for (const [isShown, expected] of [
      [true, ''],
      [false, name],
      [true, name],
    ] as const) {
      shown[name] = String(isShown)
      void own.set({ [name]: 'true' })
      assert.deepEqual(await reply(), expected)
    }
    assert.deepEqual([warnings.length, scene({ tags: { [name]: 'true' } }).warnings.length], [1, 1])
  })
}

for (const share of [undefined, 'web'])
  test(`lets an operator set a reserved tag without a warning, with share: ${share}`, async () => {
    const { own, reply, warnings, state } = scene({ share })
    void own.set({ draining: 'true' }, { set: { draining: 'true' }, remove: [] })
    assert.deepEqual([await reply(), warnings], [share ? 'draining by an operator' : 'draining', []])
    state.ofProcess = { merged: '1' }
    void own.set({ next: '1' })
    await reply()
    void own.setDraining()
    assert.equal(await reply(), 'merged,draining')
  })

test('keeps the reserved tags of the application beside those that it adds itself', async () => {
  const { own, reply } = scene({ ready: false, hostStall: { action: 'tag' } })
  void own.set({ draining: 'true', 'host-stalled': 'true' })
  assert.equal(await reply(), 'draining,starting')
  const other = scene()
  void other.own.setDraining()
  await other.reply()
  void other.own.set({ starting: 'true' })
  assert.equal(await other.reply(), 'starting,draining')
})
