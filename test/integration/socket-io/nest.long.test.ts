/** The NestJS recipe of the guide. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { test } from 'node:test'
import { io } from 'socket.io-client'
import ts from 'typescript'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { kill, killAtExit } from '../../support/processes/child-process.ts'
import { startBystanders } from '../docs/examples/bystanders.ts'
import { programOf, root } from '../docs/pages.ts'
import { Deployment } from './local-servers.ts'

test('serves gateways on two paths, and leaves and exits on SIGTERM', {
  skip: process.platform === 'win32',
}, async (t) => {
  const program = ts.transpile(programOf('gateways.mts'), {
    target: ts.ScriptTarget.ES2022,
    module: ts.ModuleKind.ES2022,
    experimentalDecorators: true,
  })
  const peer = await new Deployment(t).server()
  await peer.cluster.setTags({ role: 'web' })
  await startBystanders(t, addressOf(peer.cluster))
  const ann = await peer.client('ann')
  // Below `dist/` the name `folkmoot` resolves to the compiled sources.
  const args = ['--input-type=module', '-', 'nest', addressOf(peer.cluster)]
  const child = spawn(process.execPath, args, { cwd: join(root, 'dist') })
  killAtExit(child)
  t.after(() => kill(child))
  child.stdin.end(program)
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
  const url = await eventually(
    () => `a URL in ${output}`,
    () => /http:\/\/127\.0\.0\.1:\d+(?=\n)/.exec(output)?.[0],
  )

  const [chat, admin] = ['/socket.io', '/admin'].map((path) => io(url, { path, forceNew: true }))
  t.after(() => [chat.close(), admin.close()])
  await eventually('three sockets', async () => (await peer.io.fetchSockets()).length === 3)
  const heard = [ann.socket, admin].map((socket) => new Promise((resolve) => socket.once('said', resolve)))
  chat.emit('say', 'hello')
  assert.deepEqual(await Promise.all(heard), ['hello', 'hello'])

  child.kill('SIGTERM')
  assert.equal((await once(child, 'close'))[0], 0, output)
  await peer.cluster.waitFor({ name: 'nest', status: 'left' }, 1)
})
