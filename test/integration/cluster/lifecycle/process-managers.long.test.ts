/** A service ends gracefully under nodemon, and under PM2 in both of its modes. */
import { EventEmitter, once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { installed, withoutRegistry } from '../../../package/installations.ts'
import { preparePm2 } from '../../../package/pm2.ts'
import { eventually } from '../../../support/eventually.ts'
import { assertEndsGracefully, SERVICE, startGroup } from '../../../support/graceful-end.ts'
import { folderOf } from '../../../support/local.ts'

const skip = process.platform === 'win32' ? 'the signals of Unix' : await withoutRegistry()

for (const [how, end] of [
  ['restarts', 'a change'],
  ['ends at Ctrl-C', 'SIGINT'],
] as const)
  test(`leaves when nodemon ${how}`, { skip }, async (t) => {
    const nodemon = join(await installed('nodemon', 'nodemon@3.1.14'), 'node_modules/nodemon/bin/nodemon.js')
    await assertEndsGracefully(t, (seed) => {
      const folder = folderOf(t)
      const watched = join(folder, 'watched.js')
      writeFileSync(watched, '')
      const args = [nodemon, '--watch', folder, SERVICE, 'webPID', seed]
      const { child, output } = startGroup(t, process.execPath, args)
      return {
        end: () =>
          end === 'SIGINT' ? process.kill(-(child.pid ?? 0), end) : writeFileSync(watched, '// changed'),
        // After a restart the next process of the service is ready.
        ended:
          end === 'SIGINT'
            ? once(child, 'exit').then(() => null)
            : eventually('the next process', () => output().split('ready').length > 2, {
                within: 120_000,
              }).then(() => null),
      }
    })
  })

for (const mode of ['fork', 'cluster'] as const)
  test(`leaves when PM2 stops it in ${mode} mode`, { skip }, async (t) => {
    const { command, log } = await preparePm2(t)
    await assertEndsGracefully(t, async (seed) => {
      const inMode = mode === 'cluster' ? ['-i', '1'] : []
      const options = ['--name', 'web', '--kill-timeout', '25000', ...inMode]
      await command('start', SERVICE, ...options, '--', 'webPID', seed)
      const stopping = new EventEmitter()
      return {
        end: () => stopping.emit('stop'),
        // PM2 says so in its log when it has to kill a process.
        ended: once(stopping, 'stop').then(async () => {
          await command('stop', 'web')
          return /^.*SIGKILL.*$/m.exec(log())?.[0] ?? null
        }),
      }
    })
  })
