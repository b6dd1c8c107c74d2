/** A service ends gracefully under nodemon, and under PM2 in both of its modes. */
import { EventEmitter, once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { kept, run, withoutRegistry } from '../../../package/installations.ts'
import { eventually } from '../../../support/eventually.ts'
import { assertEndsGracefully, SERVICE, startGroup } from '../../../support/graceful-end.ts'
import { folderOf } from '../../../support/local.ts'

const VERSIONS = ['nodemon@3.1.14', 'pm2@7.0.4']
const skip = process.platform === 'win32' ? 'the signals of Unix' : await withoutRegistry()

/** The path of a program of these packages. */
async function program(name: 'nodemon' | 'pm2'): Promise<string> {
  const home = await kept('managers', VERSIONS.join('-'), async (folder) => {
    const args = ['install', ...VERSIONS, '--prefix', folder, '--ignore-scripts', '--prefer-offline']
    await run('npm', [...args, '--no-audit', '--no-fund'], { cwd: folder })
  })
  return join(home, 'node_modules', name, 'bin', name === 'pm2' ? 'pm2' : 'nodemon.js')
}

for (const [how, end] of [
  ['restarts', 'a change'],
  ['ends at Ctrl-C', 'SIGINT'],
] as const)
  test(`leaves when nodemon ${how}`, { skip }, async (t) => {
    const nodemon = await program('nodemon')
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
    const pm2 = await program('pm2')
    const env = { PM2_HOME: '' }
    const command = (...args: string[]) => run(process.execPath, [pm2, ...args], { env })
    // PM2 runs on by itself, so a test that is cut off must end it too.
    const kill = () => {
      const file = join(env.PM2_HOME, 'pm2.pid')
      if (existsSync(file)) process.kill(Number(readFileSync(file, 'utf8')))
    }
    process.once('exit', kill)
    t.after(async () => {
      process.removeListener('exit', kill)
      await command('kill')
    })
    // Its folder is removed after that: hooks run in the order in which they were added.
    env.PM2_HOME = folderOf(t)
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
          const log = readFileSync(join(env.PM2_HOME, 'pm2.log'), 'utf8')
          return /^.*SIGKILL.*$/m.exec(log)?.[0] ?? null
        }),
      }
    })
  })
