/** The manual's commands for PM2, with the application of `application.ts`. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { withoutRegistry } from '../../../package/installations.ts'
import { preparePm2 } from '../../../package/pm2.ts'
import { eventually } from '../../../support/eventually.ts'
import { inNamespace, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { shareFolder } from '../../../support/processes/sharing-process.ts'
import { copyExamples, GUIDE, recipe } from '../examples/programs.ts'
import { blockWith, textOf } from '../pages.ts'
import { edit, WEBSOCKET_PATHS, withApplication } from './application.ts'
import { Deploy, ENV } from './deploy.ts'

const skip = withoutNamespaces || (await withoutRegistry())
const [START_SERVER] = /pm2 start server\.mjs[^`\n]*/.exec(textOf(GUIDE)) ?? assert.fail()
/** The last value is the number of processes. With two, the long drain of one covers a slow start. */
const PROGRAMS = [
  ['node:http', textOf('docs/examples/server.mjs'), 'comment', WEBSOCKET_PATHS.plain, 1],
  ['Fastify', recipe('fastify.mjs'), 'fastify', WEBSOCKET_PATHS.fastify, 2],
] as const

async function prepare(t: TestContext, file: string, code: string) {
  const [deploy, cwd] = [await Deploy.create(t), copyExamples()]
  writeFileSync(join(cwd, file), code)
  const env = { ...ENV, SHARE: '', WORKERS: '2' }
  const pm2 = await preparePm2(t, { host: inNamespace(deploy.namespace), cwd, env })
  // This folder must outlast PM2, and hooks run in the order in which they were added.
  env.SHARE = shareFolder(t)
  async function runCommands(lines: string): Promise<void> {
    for (const line of lines.trim().split('\n')) await pm2.command(...line.split(' ').slice(1))
    assert.doesNotMatch(pm2.log(), /SIGKILL/)
  }
  /** This many processes have ended, and no drain has lasted until its deadline. */
  async function assertDrained(processes: number): Promise<void> {
    await eventually(pm2.output, () => pm2.output().match(/the pool is closed/g)?.length === processes)
    assert.doesNotMatch(pm2.output(), /drain: the result/)
  }
  return { deploy, runCommands, assertDrained, pm2 }
}

describe('PM2 fails no call', { skip, concurrency: 2 }, () => {
  test('with the primary of a share behind a firewall, at a reload, a restart and a reboot', async (t) => {
    const page = 'docs/guide/shared-member.md'
    const start = blockWith(page, 'pm2 start ')
    const [reload, restart] = [/pm2 sendSignal[^`]*/, /pm2 restart[^`]*/].map(
      (command) => command.exec(textOf(page))?.[0] ?? assert.fail(String(command)),
    )
    const worker = withApplication(textOf('docs/examples/share-worker.mjs'))
    const { deploy, runCommands, assertDrained } = await prepare(t, 'share-worker.mjs', worker)
    deploy.blockDirectPort()
    await runCommands(start)
    await deploy.assertReloads(2, () => runCommands(reload))
    await assertDrained(2)
    await deploy.assertReplaces(2, () => runCommands(restart))
    await assertDrained(4)
    await deploy.assertReplaces(2, () => runCommands('pm2 save\npm2 kill\npm2 resurrect'))
    await assertDrained(6)
    // This reload would break jobs if a worker had become the host process.
    await deploy.assertReloads(2, () => runCommands(reload))
    await assertDrained(8)
    assert.equal(await deploy.caller.call('hasDirectLink'), false)
    assert.deepEqual(await deploy.caller.call('departures'), ['member-leave', 'member-leave'])
  })

  for (const [name, text, hook, path, processes] of PROGRAMS)
    test(`at a reload of the service with ${name} in cluster mode`, async (t) => {
      const code = edit(withApplication(text, hook), 'ready: false,', '$& share: env.SHARE,')
      const { deploy, runCommands, assertDrained, pm2 } = await prepare(t, 'server.mjs', code)
      await runCommands(`${START_SERVER} -i ${processes}`)
      await deploy.assertReloads(processes, () => runCommands('pm2 reload server'), path)
      await assertDrained(processes)
      const started = pm2.log().match(/New worker listening/g)
      assert.equal(started?.length, processes, 'no listen timeout has passed')
    })

  test('at a restart in fork mode', async (t) => {
    const code = withApplication(PROGRAMS[0][1])
    const { deploy, runCommands, assertDrained } = await prepare(t, 'server.mjs', code)
    await runCommands(START_SERVER)
    await deploy.assertReplaces(1, () => runCommands('pm2 restart server'))
    await assertDrained(1)
  })
})
