/**
 * Each folder has the files of a member of that commit with `OPTIONS`. It had rotated its keys to `ROTATED`,
 * and had set `role` and `rack` with `setTags()`. Only 48d11888 has written `tags.json.option`. Never edit
 * these files.
 */
import assert from 'node:assert/strict'
import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Cluster, type ClusterOptions } from 'folkmoot'
import { checkout } from '../../support/checkout.ts'
import { folderOf } from '../../support/local.ts'
import { releasedLibrary, withoutReleased } from '../../support/released.ts'

const [FIRST, ROTATED, FRESH] = [1, 2, 3].map((byte) => Buffer.alloc(32, byte).toString('base64'))
const OPTIONS = {
  encryptionKeys: [FIRST, Buffer.alloc(16).toString('base64')],
  tags: { role: 'db', version: '41', 지역: '<서울>' },
}
const STORED = { keys: [ROTATED], tags: { ...OPTIONS.tags, role: 'retired', rack: 'r7' }, warnings: [] }

function copyOfFiles(t: TestContext, commit = '48d11888'): string {
  const folder = folderOf(t)
  cpSync(join(checkout, `test/integration/stored-data/${commit}-member`), folder, { recursive: true })
  return folder
}

/** Starts a member with the files, and stops it. Returns its keys, its tags and the warnings about its files. */
async function startFrom(folder: string, options: ClusterOptions, library = { Cluster }) {
  const warnings: string[] = []
  const warn = (text: string) => text.includes(folder) && warnings.push(text)
  const cluster = await library.Cluster.create({
    ...options,
    nodeName: 'stored',
    bind: '127.0.0.1:0',
    threads: 'none',
    keyringFile: join(folder, 'keyring.json'),
    tagsFile: join(folder, 'tags.json'),
    logger: { debug() {}, info() {}, warn, error: warn },
  })
  try {
    const keys = Object.keys((await cluster.keys.list()).keys)
    return { keys, tags: { ...cluster.localMember().tags }, warnings }
  } finally {
    await cluster.shutdown()
  }
}

const withVersion = (version: string) => ({ ...OPTIONS, tags: { ...OPTIONS.tags, version } })

for (const commit of ['8fa0a4c4', '48d11888'])
  test(`the files of ${commit} win while the options are the same`, async (t) => {
    assert.deepEqual(await startFrom(copyOfFiles(t, commit), OPTIONS), STORED)
  })

test('options that change together with the release replace the keys, and only their own tags', async (t) => {
  const started = await startFrom(copyOfFiles(t), { ...withVersion('42'), encryptionKeys: [FRESH] })
  assert.deepEqual(started, { keys: [FRESH], tags: { ...STORED.tags, version: '42' }, warnings: [] })
})

test('without the copy of the previous option, a changed option replaces all tags with a warning', async (t) => {
  const { tags, warnings } = await startFrom(copyOfFiles(t, '8fa0a4c4'), withVersion('42'))
  assert.deepEqual(tags, withVersion('42').tags)
  assert.equal(warnings.length, 1)
  assert.match(warnings[0], /replaces all tags of .* its previous value is unknown.*"rack" is "r7"/)
})

test('a tag that has changed in the option and at run time gets the value of the option', async (t) => {
  const started = await startFrom(copyOfFiles(t), { ...OPTIONS, tags: { ...OPTIONS.tags, role: '웹' } })
  assert.deepEqual(started, { ...STORED, tags: { ...STORED.tags, role: '웹' } })
})

test('files without a fingerprint win with a warning, and get one', async (t) => {
  const folder = copyOfFiles(t)
  for (const name of ['keyring.json', 'tags.json']) rmSync(join(folder, `${name}.fingerprint`))
  const { warnings, ...first } = await startFrom(folder, OPTIONS)
  assert.deepEqual(first, { keys: STORED.keys, tags: STORED.tags })
  assert.equal(warnings.length, 2)
  assert.match(warnings[0], /announces the tags of \S+, not those of the option tags/)
  assert.match(warnings[1], /uses the keys of \S+, not those of encryptionKeys.* delete it/)
  assert.deepEqual(await startFrom(folder, withVersion('42')), {
    ...STORED,
    tags: { ...STORED.tags, version: '42' },
  })
})

test('the previous release reads the files and their fingerprints after a rollback', {
  skip: withoutReleased,
}, async (t) => {
  const previous: typeof import('folkmoot') = await import(releasedLibrary())
  const folder = copyOfFiles(t)
  const upgraded = await startFrom(folder, withVersion('42'))
  assert.deepEqual(await startFrom(folder, withVersion('42'), previous), upgraded)
  assert.equal((await startFrom(folder, OPTIONS, previous)).tags.version, '41')
  assert.equal((await startFrom(folder, withVersion('42'))).tags.version, '42')
})
