/** The example in which the primary of `node:cluster` hosts the member. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { withoutNamespaces as skip } from '../../../support/networks/virtual-network.ts'
import { shareFolder } from '../../../support/processes/sharing-process.ts'
import { copyExamples, launch } from '../examples/programs.ts'
import { textOf } from '../pages.ts'
import { withApplication } from './application.ts'
import { Deploy, ENV } from './deploy.ts'

const WORKER = withApplication(textOf('docs/examples/share-worker.mjs'))
const BROKEN_WORKER = "throw new Error('a bad release')"

async function prepare(t: TestContext, workers: number) {
  const [deploy, cwd] = [await Deploy.create(t), copyExamples()]
  const env = { ...ENV, SHARE: shareFolder(t), WORKERS: String(workers) }
  const install = (code: string) => writeFileSync(join(cwd, 'share-worker.mjs'), code)
  const start = () =>
    launch(t, [process.execPath, 'share-primary.mjs'], { cwd, env, namespace: deploy.namespace })
  install(WORKER)
  deploy.blockDirectPort()
  return { deploy, install, start }
}

describe('a primary that hosts the member behind a firewall', { skip, concurrency: 2 }, () => {
  test('reloads its workers without a failed call', async (t) => {
    const { deploy, start } = await prepare(t, 2)
    const primary = start()
    await deploy.assertReloads(2, () => primary.child.kill('SIGHUP'))
    await primary.prints(/(the pool is closed.*){2}/s)
    assert.doesNotMatch(primary.output(), /drain: the result/)
    assert.equal(await deploy.caller.call('hasDirectLink'), false)
  })

  test('leaves only after the jobs of its workers', async (t) => {
    const { deploy, start } = await prepare(t, 1)
    await deploy.assertStartsAndStops(start)
  })

  test('replaces a killed worker, and keeps its workers if a new release cannot start', async (t) => {
    const { deploy, install, start } = await prepare(t, 1)
    const primary = start()
    process.kill(Number(await primary.prints(/\d+(?= is ready)/)), 'SIGKILL')
    await primary.prints(/(\d+ is ready.*){2}/s)
    install(BROKEN_WORKER)
    primary.child.kill('SIGHUP')
    await primary.prints(/the reload has failed/)
    await eventually('a ready process', () => deploy.caller.call('isServiceReady'))
    await deploy.caller.call('runJobs', 1)
    assert.deepEqual(await deploy.caller.call('stopLoops'), [])
  })

  test('exits with 1 if its first workers cannot start', async (t) => {
    const { install, start } = await prepare(t, 2)
    install(BROKEN_WORKER)
    await start().exits(1)
  })
})
