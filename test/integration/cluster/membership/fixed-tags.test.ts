/** The option `fixedTags`: neither `setTags()` nor a tags file drops or changes them. */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Cluster } from 'folkmoot'
import { folderOf } from '../../../support/local.ts'

const OPTIONS = {
  nodeName: 'one',
  bind: '127.0.0.1:0',
  threads: 'none',
  fixedTags: { role: 'node', dc: 'a' },
} as const

test('keeps fixed tags in setTags()', async () => {
  await using cluster = await Cluster.create({ ...OPTIONS, tags: { zone: 'x' } })
  assert.deepEqual({ ...cluster.localMember().tags }, { role: 'node', dc: 'a', zone: 'x' })
  await cluster.setTags({ zone: 'y', dc: 'a' })
  assert.deepEqual({ ...cluster.localMember().tags }, { role: 'node', dc: 'a', zone: 'y' })
  await assert.rejects(cluster.setTags({ role: 'web' }), { code: 'ERR_INVALID_OPTION', option: 'tags.role' })
  assert.equal(cluster.localMember().tags.zone, 'y')
})

test('keeps fixed tags when a tags file has others', async (t) => {
  const tagsFile = join(folderOf(t), 'tags.json')
  writeFileSync(tagsFile, '{"role": "web", "zone": "z"}')
  await using cluster = await Cluster.create({ ...OPTIONS, tagsFile })
  assert.deepEqual({ ...cluster.localMember().tags }, { role: 'node', dc: 'a', zone: 'z' })
  await cluster.setTags({})
  assert.deepEqual(JSON.parse(readFileSync(tagsFile, 'utf8')), { role: 'node', dc: 'a' })
})

test('rejects tags that contradict fixed tags or are too long with them', async () => {
  await assert.rejects(Cluster.create({ ...OPTIONS, tags: { dc: 'b' } }), {
    code: 'ERR_INVALID_OPTION',
    message: 'option tags.dc is "b", but must be "a": it is one of the fixedTags',
  })
  await assert.rejects(Cluster.create({ ...OPTIONS, tags: { note: 'x'.repeat(500) } }), {
    code: 'ERR_INVALID_OPTION',
    option: 'tags',
  })
})
