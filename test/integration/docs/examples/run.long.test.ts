/** The launcher of the examples. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import { programFolder } from '../../../support/local.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { killGroup } from '../../../support/processes/child-process.ts'
import { root } from '../pages.ts'
import { http, skip } from './instances.ts'

test('prints only the address of the load balancer, and only when a visit succeeds', { skip }, async (t) => {
  const cwd = programFolder()
  cpSync(join(root, 'docs', 'examples'), cwd, { recursive: true })
  const env = { ...process.env, HOST: freshIp() }
  const launcher = spawn(process.execPath, ['run.mjs', 'chat'], { cwd, env, detached: true })
  const end = () => killGroup(launcher)
  process.once('exit', end)
  t.after(end)
  for await (const line of createInterface({ input: launcher.stdout })) {
    if (line.startsWith('Open '))
      return assert.match(await http('GET', line.slice(5)), /<title>Folkmoot chat/)
    assert.doesNotMatch(line, /http:/)
  }
  assert.fail('the launcher has exited')
})
