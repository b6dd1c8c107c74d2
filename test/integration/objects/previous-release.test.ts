import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import type { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { addressOf, LOAD_TOLERANT } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { PREVIOUS_RELEASE, releasedFolder, withoutReleased } from '../../support/released.ts'

const KEYS = Array.from({ length: 20 }, (_, i) => `방 ${i}`)

test(`opens and moves objects beside a member of ${PREVIOUS_RELEASE}`, {
  skip: withoutReleased,
}, async (t) => {
  const library: { Cluster: typeof Cluster } = await import(
    pathToFileURL(join(releasedFolder(), 'lib', 'index.js')).href
  )
  const common = { bind: '127.0.0.1:0', threads: 'none', leavePropagateDelay: 10 } as const
  const old = await library.Cluster.create({ ...LOAD_TOLERANT, ...common, nodeName: 'old' })
  t.after(() => old.shutdown())
  const start = async (nodeName: string) => {
    const cluster = await tolerantMember(t, { ...common, nodeName, seeds: [addressOf(old)] })
    const counters = objects<{ count: number }, number>(cluster, 'counters', {
      open: ({ state = 0 }) => ({ count: state }),
      handle: (counter) => ++counter.count,
      keep: ({ count }) => count,
    })
    const callAll = () => Promise.all(KEYS.map(async (key) => (await counters.request(key)).json()))
    return { cluster, callAll: async () => [...new Set(await callAll())] }
  }
  const first = await start('first')
  assert.deepEqual(await first.callAll(), [1])
  const second = await start('second')
  assert.deepEqual(await second.callAll(), [2])
  assert.equal((await old.drain()).how, 'done')
  assert.equal((await first.cluster.drain()).how, 'done')
  assert.deepEqual(await second.callAll(), [3])
  assert.equal((await second.cluster.drain()).how, 'done')
})
