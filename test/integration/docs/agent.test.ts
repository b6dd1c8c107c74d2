/** The commands in docs/guide/agent.md run line by line as they are written. */
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { test } from 'node:test'
import { consumer, withoutRegistry } from '../../package/installations.ts'
import { eventually } from '../../support/eventually.ts'
import { temporaryFolder } from '../../support/local.ts'
import { freshIp } from '../../support/networks/addresses.ts'
import { killAtExit } from '../../support/processes/child-process.ts'

const root = join(import.meta.dirname, '..', '..', '..', '..')
const page = readFileSync(join(root, 'docs', 'guide', 'agent.md'), 'utf8')
const CLI = join(import.meta.dirname, '..', '..', '..', 'src', 'cli', 'main.js')

test("runs the commands of the agent's page", {
  skip: process.platform === 'win32' && 'the commands need a POSIX shell',
}, async (t) => {
  const [, script] = /```sh agent\n([\s\S]*?)```/.exec(page) ?? []
  assert.ok(script !== undefined)
  const folder = temporaryFolder('folkmoot-guide-')
  // The installed package if it can be had. It is what `npx` finds, without the second
  // that `npx` needs.
  const installed = (await withoutRegistry()) === false
  const program = installed
    ? join(await consumer(), 'node_modules', '.bin', 'folkmoot')
    : `${process.execPath}" "${CLI}`
  writeFileSync(join(folder, 'npx'), `#!/bin/sh\nshift\nexec "${program}" "$@"\n`)
  chmodSync(join(folder, 'npx'), 0o755)
  // The page's ports are fixed, so the test needs its own loopback address.
  const ip = freshIp()
  const env = {
    ...process.env,
    PATH: `${folder}${delimiter}${process.env.PATH}`,
    SERF_RPC_ADDR: `${ip}:7373`,
  }
  const said: string[] = []
  for (const line of script.trim().split('\n')) {
    const ours = line.replaceAll('127.0.0.1', ip)
    if (ours.endsWith(' &')) {
      const agent = spawn('/bin/sh', ['-c', `exec ${ours.slice(0, -2)}`], {
        cwd: folder,
        env,
        stdio: ['ignore', 'pipe', 'inherit'],
      })
      killAtExit(agent)
      t.after(async () => {
        if (agent.exitCode !== null || agent.signalCode !== null) return
        agent.kill('SIGKILL')
        await once(agent, 'exit')
      })
      let output = ''
      agent.stdout.on('data', (text) => {
        output += text
      })
      // A pause where a reader would read on.
      await eventually('the agent', () => output.includes('Log data will now stream'), { within: 30_000 })
    } else {
      const { stdout, status } = spawnSync('/bin/sh', ['-c', ours], { cwd: folder, env, encoding: 'utf8' })
      assert.equal(status, 0, `${line}\n${stdout}`)
      said.push(stdout)
      const deployed = join(folder, 'deployed.txt')
      const isThere = () => existsSync(deployed) && readFileSync(deployed, 'utf8') === '1.2.3\n'
      if (line.includes('event deploy')) await eventually('the script ran', isThere, { within: 30_000 })
    }
  }
  const [joined, members, event, query, left] = said
  assert.match(joined, /^Successfully joined cluster by contacting 1 nodes\.$/m)
  assert.match(members, /^one .* alive[\s\S]*^two .* alive|^two .* alive[\s\S]*^one .* alive/m)
  assert.match(event, /^Event 'deploy' dispatched!/)
  assert.match(query, /^Response from 'one': .*load average/m)
  assert.equal(left, 'Graceful leave complete\n')
})
