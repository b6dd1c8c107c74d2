/**
 * Files whose folder is missing or read-only: reported at the start, not when the first
 * line is lost.
 */
import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Cluster, FileUnreadable } from 'folkmoot'
import { folderOf, temporaryFolder } from '../../../support/local.ts'
import { startMember } from '../../../support/members.ts'

test('rejects create() if the folder of a file is missing', async () => {
  const folder = temporaryFolder('folkmoot-files-')
  const nowhere = join(folder, 'none', 'file')
  const start = { bind: '127.0.0.1:0', nodeName: 'keeper', threads: 'none' } as const
  for (const option of ['snapshotPath', 'tagsFile'] as const) {
    await assert.rejects(Cluster.create({ ...start, [option]: nowhere }), (error) => {
      assert.ok(error instanceof FileUnreadable)
      assert.match(error.message, /the directory .*none does not exist/)
      return true
    })
    const cluster = await Cluster.create({ ...start, [option]: join(folder, option) })
    await cluster.shutdown()
  }
})

test('warns when the tags of the file and of the option differ', async (t) => {
  const tagsFile = join(folderOf(t), 'tags')
  const warnings: string[] = []
  const logger = {
    debug: () => undefined,
    info: () => undefined,
    // A busy machine also causes warnings about long turns.
    warn: (text: string) => text.includes('a turn took') || warnings.push(text),
    error: () => undefined,
  }
  const options = { bind: '127.0.0.1:0', nodeName: 'deployed', threads: 'none', tagsFile, logger } as const
  const deploy = async (tags: Record<string, string>) => {
    const cluster = await Cluster.create({ ...options, tags })
    t.after(() => cluster.shutdown())
    return cluster
  }
  const first = await deploy({ version: '1' })
  await first.setTags({ ...first.localMember().tags, busy: 'no' })
  await first.shutdown()
  const second = await deploy({ version: '2', busy: 'no' })
  assert.deepEqual({ ...second.localMember().tags }, { version: '1', busy: 'no' })
  assert.deepEqual(warnings, [
    `dispatch: this member announces the tags of ${tagsFile}, not those of the option tags: "version" is "1" instead of "2". setTags() changes them`,
  ])
  await second.setTags({ ...second.localMember().tags, version: '2' })
  await second.shutdown()
  await (await deploy({ version: '2', busy: 'no' })).shutdown()
  await (await deploy({})).shutdown()
  assert.equal(warnings.length, 1)
})

test('reports once that the keyring file cannot be written', async (t) => {
  const folder = folderOf(t)
  const keyringFile = join(folder, 'keyring')
  writeFileSync(keyringFile, JSON.stringify([Buffer.alloc(32, 1).toString('base64')]))
  const cluster = await startMember(t, { nodeName: 'keeper', keyringFile })
  await assert.rejects(cluster.keys.setLocal({ encryptionKeys: [] }), {
    message: `the keyring file ${keyringFile} could not be written: it would contain no keys`,
  })
  rmSync(folder, { recursive: true })
  const change = cluster.keys.setLocal({ encryptionKeys: [Buffer.alloc(32, 2)] })
  await assert.rejects(change, {
    message: /^the keyring file \S+keyring could not be written: ENOENT: [^:]+$/,
  })
})
