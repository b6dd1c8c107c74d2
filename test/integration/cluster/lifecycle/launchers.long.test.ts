/**
 * A service ends as it should where it was not started by itself: under `npm start`, as a worker of
 * `node:cluster`, and as process 1 of a container.
 */
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../../support/eventually.ts'
import { assertEndsGracefully, SERVICE, startGroup } from '../../../support/graceful-end.ts'
import { folderOf } from '../../../support/local.ts'

const skip = process.platform === 'win32' && 'the signals of Unix'

const gone = async (child: ReturnType<typeof startGroup>['child']) => (await once(child, 'exit'))[1]

test('ends as docker stop does it', { skip }, (t) =>
  assertEndsGracefully(t, (seed) => {
    const { child } = startGroup(t, process.execPath, [SERVICE, 'web', seed])
    return { end: () => child.kill('SIGTERM'), ended: gone(child) }
  }),
)

test(
  'ends under npm start, where Ctrl-C comes twice',
  { skip: skip || (!existsSync('/bin/bash') && 'no bash') },
  (t) =>
    assertEndsGracefully(t, (seed) => {
      const folder = folderOf(t)
      const scripts = { start: `"${process.execPath}" "${SERVICE}" web ${seed}` }
      writeFileSync(join(folder, 'package.json'), JSON.stringify({ private: true, scripts }))
      // Where sh is bash, as on Fedora and macOS, the program takes the place of the shell.
      const env = { npm_config_script_shell: '/bin/bash', npm_config_update_notifier: 'false' }
      const { child } = startGroup(t, 'npm', ['start', '--prefix', folder], env)
      // A terminal sends its signal to the whole group.
      return { end: () => process.kill(-(child.pid ?? 0), 'SIGINT'), ended: gone(child) }
    }),
)

const PRIMARY = join(import.meta.dirname, '..', '..', '..', 'support', 'programs', 'cluster-primary.js')

test('ends as a worker of node:cluster that was busy when it lost its primary process', { skip }, (t) =>
  assertEndsGracefully(t, async (seed) => {
    const { child, output } = startGroup(t, process.execPath, [PRIMARY, 'web', seed])
    await eventually('the worker', () => output().includes('worker '))
    return {
      async end(address) {
        await once(get({ ...address, path: '/busy', agent: false }), 'response')
        // Meanwhile the primary process passes connections on, whose receipt nobody will hear.
        await sleep(300)
        process.kill(-(child.pid ?? 0), 'SIGINT')
      },
      ended: once(child, 'close').then(() => /ended by SIG\w+/.exec(output())?.[0] ?? null),
      closesAtOnce: true,
    }
  }),
)

for (const [how, signal] of [
  ['gets a signal', 'SIGTERM'],
  ['is disconnected', 'SIGHUP'],
  ['loses its primary process to Ctrl-C', 'SIGINT'],
] as const)
  test(`ends as a worker of node:cluster that ${how}`, { skip }, (t) =>
    assertEndsGracefully(t, async (seed) => {
      const { child, output } = startGroup(t, process.execPath, [PRIMARY, 'web', seed])
      await eventually('the worker', () => output().includes('worker '))
      return {
        end: () => process.kill(signal === 'SIGINT' ? -(child.pid ?? 0) : (child.pid ?? 0), signal),
        // The output is closed when the worker has ended too.
        ended: once(child, 'close').then(() => /ended by SIG\w+/.exec(output())?.[0] ?? null),
        closesAtOnce: signal !== 'SIGTERM',
      }
    }),
  )
