/**
 * The manual's systemd units and its Dockerfile's entry point, with the application of `application.ts`.
 * Nothing boots systemd, so the test sends the signals that `systemd.kill(5)` describes for the unit.
 */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { describe, test } from 'node:test'
import { withoutNamespaces as skip } from '../../../support/networks/virtual-network.ts'
import { shareFolder } from '../../../support/processes/sharing-process.ts'
import { withoutProgram } from '../../../support/tools.ts'
import { copyExamples, GUIDE, launch, type Started } from '../examples/programs.ts'
import { blockWith, textOf } from '../pages.ts'
import { edit, withApplication } from './application.ts'
import { Deploy, ENV } from './deploy.ts'

const SERVER = withApplication(textOf('docs/examples/server.mjs'))
const UNITS = [
  ['the unit', GUIDE, SERVER],
  ['the template', 'docs/guide/shared-member.md', edit(SERVER, 'ready: false,', '$& share: env.SHARE,')],
]

const settingOf = (unit: string, name: string) => new RegExp(`^${name}=(.*)$`, 'm').exec(unit)?.[1]

function stopAsSystemd(unit: string, { child }: Started): void {
  const mode = settingOf(unit, 'KillMode') ?? 'control-group'
  assert.match(mode, /^(control-group|mixed)$/, 'the other modes let processes outlive the unit')
  // The process group stands in for the control group.
  process.kill(mode === 'mixed' ? Number(child.pid) : -Number(child.pid), 'SIGTERM')
}

function folderWith(file: string, code: string): string {
  const folder = copyExamples()
  writeFileSync(join(folder, file), code)
  return folder
}

describe('a stop fails no job that runs a child process', { skip, concurrency: 2 }, () => {
  for (const [name, page, code] of UNITS)
    test(`with ${name} for systemd`, async (t) => {
      const unit = blockWith(page, '[Service]')
      const file = basename(settingOf(unit, 'ExecStart') ?? assert.fail())
      const deploy = await Deploy.create(t)
      const env = { ...ENV, SHARE: shareFolder(t) }
      const options = { cwd: folderWith(file, code), env, namespace: deploy.namespace, detached: true }
      await deploy.assertStartsAndStops(() => launch(t, [process.execPath, file], options), {
        signal: (instance) => stopAsSystemd(unit, instance),
      })
    })

  test('with the entry point of the Dockerfile', { skip: withoutProgram('tini') }, async (t) => {
    const lines = blockWith(GUIDE, 'ENTRYPOINT').matchAll(/^(?:ENTRYPOINT|CMD) (.*)$/gm)
    const command: string[] = [...lines].flatMap(([, list]) => JSON.parse(list))
    const deploy = await Deploy.create(t)
    const cwd = folderWith('server.mjs', SERVER)
    const options = { cwd, env: ENV, namespace: deploy.namespace }
    // As in a container, tini is process 1, and all processes end with it.
    const container = ['unshare', '--pid', '--kill-child']
    await deploy.assertStartsAndStops(() => launch(t, [...container, ...command], options), {
      signal({ child: { pid } }) {
        process.kill(Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')), 'SIGTERM')
      },
    })
  })
})
