/** A drain waits for every process of a shared member, in its own share too. */
import assert from 'node:assert/strict'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { folderOf, LOAD_TOLERANT } from '../../../support/local.ts'
import { SharingProcess, shareFolder } from '../../../support/processes/sharing-process.ts'

/** Longer than a drain took before it waited for main threads. */
const BLOCKED_MS = 1_500

for (const where of ['another member', 'its own share']) {
  test(`a drain waits for a blocked process of ${where}`, async (t) => {
    const common = { ...LOAD_TOLERANT, bind: '127.0.0.1:0' }
    const shared = { ...common, share: shareFolder(t), nodeName: 'shared' }
    const host = await SharingProcess.start(t, shared)
    const blocked = await SharingProcess.start(t, shared)
    const own = where === 'its own share' ? shared : { ...common, seeds: [await host.call('address')] }
    const cluster = await Cluster.create({ nodeName: 'web', ...own, tags: { http: '1' } })
    t.after(() => cluster.shutdown())
    const { name } = cluster.localMember()
    await eventually('the tag', async () => (await blocked.call('tags', name))?.http === '1')

    const file = join(folderOf(t), 'continue')
    await blocked.call('blockUntil', file)
    const called = new Promise((resolve) => cluster.drain({ until: () => resolve(existsSync(file)) }))
    await sleep(BLOCKED_MS)
    writeFileSync(file, '')
    assert.equal(await called, true, 'until was called while the process was blocked')
  })
}
