/** The manual's commands for PM2, with a slow start and long jobs. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { withoutRegistry } from '../../../package/installations.ts'
import { preparePm2 } from '../../../package/pm2.ts'
import { inNamespace, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { shareFolder } from '../../../support/processes/sharing-process.ts'
import { copyExamples, GUIDE, recipe } from '../examples/programs.ts'
import { blocksOf, textOf } from '../pages.ts'
import { edit, withApplication } from './application.ts'
import { Deploy, ENV } from './deploy.ts'

const skip = withoutNamespaces || (await withoutRegistry())
const [START_SERVER] = /pm2 start server\.mjs[^`\n]*/.exec(textOf(GUIDE)) ?? assert.fail()
/** The last value is the number of processes. With two, the long drain of one covers a slow start. */
const PROGRAMS = [
  ['node:http', textOf('docs/examples/server.mjs'), 'comment', 1],
  ['Fastify', recipe('fastify.mjs'), 'fastify', 2],
] as const

async function prepare(t: TestContext, file: string, code: string) {
  const [deploy, cwd] = [await Deploy.create(t), copyExamples()]
  writeFileSync(join(cwd, file), code)
  const env = { ...ENV, SHARE: '' }
  const pm2 = await preparePm2(t, { host: inNamespace(deploy.namespace), cwd, env })
  // This folder must outlast PM2, and hooks run in the order in which they were added.
  env.SHARE = shareFolder(t)
  async function runCommands(lines: string): Promise<void> {
    for (const line of lines.trim().split('\n')) await pm2.command(...line.split(' ').slice(1))
    assert.doesNotMatch(pm2.log(), /SIGKILL/)
  }
  return { deploy, runCommands, log: pm2.log }
}

describe('PM2 fails no call', { skip, concurrency: 2 }, () => {
  test('behind a firewall, at a reload and at an upgrade of the host process', async (t) => {
    const page = 'docs/guide/shared-member.md'
    const [start, upgrade] = blocksOf(page).filter(({ code }) => code.startsWith('pm2 '))
    const [reload] = /pm2 reload web/.exec(textOf(page)) ?? assert.fail()
    const worker = withApplication(textOf('docs/examples/share-worker.mjs'))
    const { deploy, runCommands } = await prepare(t, 'share-worker.mjs', worker)
    deploy.blockDirectPort()
    await runCommands(edit(start.code, '-i max', '-i 2'))
    await deploy.assertReloads(2, () => runCommands(reload))
    await deploy.assertReplaces(2, () => runCommands(upgrade.code))
    // This reload would break jobs if a worker had become the host process.
    await deploy.assertReloads(2, () => runCommands(reload))
    assert.equal(await deploy.caller.call('hasDirectLink'), false)
    assert.deepEqual(await deploy.caller.call('departures'), ['member-leave'])
  })

  for (const [name, text, hook, processes] of PROGRAMS)
    test(`at a reload of the service with ${name} in cluster mode`, async (t) => {
      const code = edit(withApplication(text, hook), /hostStall: .*/, 'share: env.SHARE,')
      const { deploy, runCommands, log } = await prepare(t, 'server.mjs', code)
      await runCommands(`${START_SERVER} -i ${processes}`)
      await deploy.assertReloads(processes, () => runCommands('pm2 reload server'))
      assert.equal(log().match(/New worker listening/g)?.length, processes, 'no listen timeout has passed')
    })

  test('at a restart in fork mode', async (t) => {
    const { deploy, runCommands } = await prepare(t, 'server.mjs', withApplication(PROGRAMS[0][1]))
    await runCommands(START_SERVER)
    await deploy.assertReplaces(1, () => runCommands('pm2 restart server'))
  })
})
