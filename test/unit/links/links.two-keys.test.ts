/** Links that different keys have admitted, while only some of those keys are removed. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KEY_CHANGE_TIMEOUT_MS } from '../../../src/wire/messages/link-opener.ts'
import { type LinkProcess, LinkWorld } from '../../support/link-world.ts'
import { never, resultOf } from './scene.ts'

const PRIMARY = new Uint8Array(32).fill(9)
/** The only key of each caller. */
const KEYS = new Map(['a', 'b', 'c'].map((name, i) => [name, new Uint8Array(32).fill(i)]))
const NAMES = [...KEYS.keys()]
const LATER_THAN_EXPIRY_MS = KEY_CHANGE_TIMEOUT_MS + 2_000

const keysWithout = (...removed: string[]): Uint8Array[] => [
  PRIMARY,
  ...[...KEYS].filter(([name]) => !removed.includes(name)).map(([, key]) => key),
]

/** Each caller has a request that never ends in each process of the worker. */
async function scene(isShared = false) {
  const world = new LinkWorld()
  const worker = world.add('worker', { encryptionKeys: keysWithout(), ...(isShared && { share: 'test' }) })
  const processes = isShared ? [worker, worker.host.attach()] : [worker]
  const aborted: string[] = []
  for (const one of processes)
    one.subscribe('endless', ({ source, signal }) => {
      signal.addEventListener('abort', () => aborted.push(source))
      return never()
    })
  for (const [name, key] of KEYS) {
    const { sender } = world.add(name, { encryptionKeys: [key] }).links
    for (const { id } of processes) {
      const to = { name: 'worker', process: isShared ? id : undefined }
      sender.request(to, 'endless', '', { timeout: 600_000 }).catch(() => undefined)
    }
    await world.run(1_000)
  }
  return { world, worker, aborted }
}

const sourcesOfOpenLinks = ({ links }: LinkProcess): string[] =>
  links.describe().flatMap(({ member, state }) => (state === 'open' ? [member] : []))

for (const removed of NAMES) {
  test(`retires only the link that the removed key of ${removed} has admitted`, async () => {
    const { world, worker } = await scene()
    worker.host.setKeys(...keysWithout(removed))
    await world.run(1_000)
    assert.deepEqual(
      sourcesOfOpenLinks(worker),
      NAMES.filter((name) => name !== removed),
    )
  })

  for (const isShared of [false, true])
    test(`among callers that have left, only ${removed} loses its requests with its key${isShared ? ', in each process of a share' : ''}`, async () => {
      const { world, worker, aborted } = await scene(isShared)
      for (const name of NAMES) world.list(name, 'left')
      worker.host.setKeys(...keysWithout(removed))
      await world.run(LATER_THAN_EXPIRY_MS)
      assert.deepEqual(aborted, isShared ? [removed, removed] : [removed])
    })
}

for (const order of [NAMES, NAMES.toReversed()])
  test(`each link expires by the removal of its own key, in the order ${order}`, async (t) => {
    const { world, worker } = await scene()
    const startedAt = world.now
    const expiries: number[] = []
    const receive = worker.receive.bind(worker)
    t.mock.method(worker, 'receive', (mail: Parameters<typeof receive>[0]) => {
      if (mail.type === 'link-expired') expiries.push(world.now - startedAt - KEY_CHANGE_TIMEOUT_MS)
      receive(mail)
    })
    for (const count of [1, 2, 3]) {
      worker.host.setKeys(...keysWithout(...order.slice(0, count)))
      await world.run(5_000)
    }
    await world.run(LATER_THAN_EXPIRY_MS)
    assert.deepEqual(expiries, [0, 5_000, 10_000])
  })

test('a caller keeps a link whose key is no longer primary, when another key is removed', async () => {
  const world = new LinkWorld()
  const [caller, worker] = ['caller', 'worker'].map((name) =>
    world.add(name, { encryptionKeys: keysWithout() }),
  )
  worker.subscribe('echo', ({ payload }) => payload)
  const echo = async () => resultOf(await world.outcome(caller.request('worker', 'echo', 'text')))
  await echo()
  caller.host.setKeys(...keysWithout('a').toReversed())
  await world.run(1_000)
  assert.equal(await echo(), 'text')
  assert.equal(world.connections.length, 1)
})
