/** Reloads under load with each process manager, and between builds. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { startGroup } from '../../../support/graceful-end.ts'
import { folderOf } from '../../../support/local.ts'
import { installBuild } from '../../../support/processes/sharing-process.ts'
import { releasedFolder, withoutReleased } from '../../../support/released.ts'
import { assertReloads, PROGRAMS, SERVICE, withoutHosts as skip, withoutPm2, withPm2 } from './reloads.ts'

const PROCESSES = 4

test('node:cluster replaces its workers', { skip }, async (t) => {
  await assertReloads(t, { processes: PROCESSES }, async (host, args) => {
    const service = [join(PROGRAMS, 'reloading-primary.js'), String(PROCESSES), SERVICE, ...args, '8080']
    const [command, ...words] = [...host, process.execPath, ...service]
    const { child, output } = startGroup(t, command, words)
    await eventually(`all workers, not only ${output()}`, () => output().includes('started'), {
      within: 60_000,
    })
    return async () => {
      child.kill('SIGHUP')
      await eventually('all are replaced', () => output().includes('reloaded'), { within: 240_000 })
    }
  })
})

test('the instances of a systemd template restart', { skip }, async (t) => {
  await assertReloads(t, { processes: PROCESSES }, async (host, args) => {
    const [command, ...words] = [...host, process.execPath, SERVICE, ...args, '0']
    const start = async () => {
      const instance = startGroup(t, command, words)
      await eventually('it is ready', () => instance.output().includes('ready'), { within: 60_000 })
      return instance.child
    }
    const instances = await Promise.all(Array.from({ length: PROCESSES }, start))
    return async () => {
      for (const instance of instances) {
        const ended = once(instance, 'exit')
        instance.kill('SIGTERM')
        assert.deepEqual(await ended, [0, null])
        await start()
      }
    }
  })
})

for (const mode of ['fork', 'cluster'] as const)
  test(`PM2 reloads in ${mode} mode`, { skip: withoutPm2 }, async (t) => {
    await assertReloads(t, { processes: PROCESSES }, await withPm2(t, mode, PROCESSES))
  })

test('PM2 reloads from the previous release', { skip: withoutPm2 || withoutReleased }, async (t) => {
  const from = join(releasedFolder(), 'lib', 'index.js')
  await assertReloads(t, { processes: PROCESSES, from }, await withPm2(t, 'cluster', PROCESSES))
})

test('PM2 reloads to a build with another share protocol', { skip: withoutPm2 }, async (t) => {
  const { entry: to } = installBuild(folderOf(t), 'version', 'protocol')
  await assertReloads(t, { processes: PROCESSES, to }, await withPm2(t, 'cluster', PROCESSES))
})
