/** The files of the previous release still open, and the other way round. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { Cluster, type ClusterOptions } from 'folkmoot'
import { folderOf, LOAD_TOLERANT } from '../support/local.ts'
import { PREVIOUS_RELEASE, releasedFolder, withoutReleased } from '../support/released.ts'

const KEYS = ['AAAAAAAAAAAAAAAAAAAAAA==', 'AQEBAQEBAQEBAQEBAQEBAQ==']

/** `Reader` starts with nothing but the files that `Writer` has left. */
async function assertReadsFiles(
  t: TestContext,
  Writer: typeof Cluster,
  Reader: typeof Cluster,
): Promise<void> {
  const start = async (Class: typeof Cluster, options: ClusterOptions) => {
    const cluster = await Class.create({ bind: '127.0.0.1:0', threads: 'none', ...LOAD_TOLERANT, ...options })
    t.after(() => cluster.shutdown())
    return cluster
  }
  const folder = folderOf(t)
  const stored = {
    nodeName: 'stored',
    snapshotPath: join(folder, 'snapshot'),
    tagsFile: join(folder, 'tags'),
    keyringFile: join(folder, 'keyring'),
  }
  writeFileSync(stored.keyringFile, JSON.stringify([KEYS[0]]))
  const peer = await start(Cluster, { nodeName: 'peer', encryptionKeys: [KEYS[0]] })
  const writer = await start(Writer, stored)
  await writer.join([`127.0.0.1:${peer.localMember().port}`])
  await writer.setTags({ role: 'db' })
  await writer.keys.install(KEYS[1])
  const bind = `127.0.0.1:${writer.localMember().port}`
  await writer.shutdown()

  const reader = await start(Reader, { ...stored, bind })
  assert.deepEqual({ ...reader.localMember().tags }, { role: 'db' })
  await reader.waitFor({ status: 'alive' }, 2)
  assert.deepEqual((await reader.keys.list()).keys, { [KEYS[0]]: 2, [KEYS[1]]: 2 })
}

describe(`compared with ${PREVIOUS_RELEASE}`, { skip: withoutReleased }, () => {
  const released = (...path: string[]) => join(releasedFolder(), ...path)
  const load = (file: string) => import(pathToFileURL(released(file)).href)

  test('a member starts from the snapshot, tags and keyring of that release', async (t) => {
    await assertReadsFiles(t, (await load('lib/index.js')).Cluster, Cluster)
  })

  test('that release starts from the files of a member after a rollback', async (t) => {
    await assertReadsFiles(t, Cluster, (await load('lib/index.js')).Cluster)
  })
})
