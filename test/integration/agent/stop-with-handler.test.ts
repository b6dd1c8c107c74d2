/** A handler that restarts its own agent, as the upgrade of a package does (hashicorp/serf#337). */
import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { SerfAgent } from '../../support/processes/serf-agent.ts'
import { folkmootAt } from '../cli/in-process.ts'

/** An agent that hangs ends itself after 6 s. */
const MAX_EXIT_MS = 5_000

test('an agent exits while a handler runs, and the handler keeps running', {
  skip: process.platform === 'win32' && 'the handler needs a POSIX shell',
}, async (t) => {
  const folder = folderOf(t)
  const [started, gone] = ['started', 'gone'].map((name) => join(folder, name))
  const script = `echo $PPID > ${started}; while kill -0 $PPID 2>/dev/null; do sleep 0.05; done; echo gone > ${gone}`
  const flags = [`-event-handler=user:upgrade=${script}`]
  const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'solo', flags })
  await folkmootAt(agent, 'event', 'upgrade')
  await eventually('the handler runs', () => existsSync(started) && readFileSync(started, 'utf8') !== '')
  agent.child.kill('SIGTERM')
  await agent.prints('shutdown complete')
  const from = performance.now()
  await agent.ended()
  const took = performance.now() - from
  assert.ok(took < MAX_EXIT_MS, `${took} ms`)
  await eventually('the handler saw it', () => existsSync(gone))
})
