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
