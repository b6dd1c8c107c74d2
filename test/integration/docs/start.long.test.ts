/** The example of `npm start`, and its flags. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { programFolder } from '../../support/local.ts'
import { startMember } from '../../support/members.ts'
import { root } from './pages.ts'
import { Program } from './programs.ts'

/** Runs the example in a folder in which the name `folkmoot` leads to the compiled sources. */
async function demo(t: TestContext, ...args: string[]): Promise<{ status: number | null; output: string }> {
  const folder = programFolder()
  copyFileSync(join(root, 'docs', 'examples', 'start.mjs'), join(folder, 'start.mjs'))
  const child = spawn(process.execPath, [join(folder, 'start.mjs'), ...args])
  t.after(() => child.kill('SIGKILL'))
  let output = ''
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text) => {
      output += text
    })
  const [status] = await once(child, 'close')
  return { status, output }
}

test('starts three members that leave after the given time', async (t) => {
  const { status, output } = await demo(t, '--for', '3')
  assert.equal(status, 0, output)
  assert.match(output, /anna +member-join +bert/)
  assert.match(output, /leaving/)
})

test('sends a request to the owner of a key', async (t) => {
  const folder = programFolder()
  copyFileSync(join(root, 'docs', 'examples', 'start.mjs'), join(folder, 'start.mjs'))
  const program = new Program(t, join(folder, 'start.mjs'))
  await program.prints(
    /anna +request +cleo owns the key "user:\d+"[\s\S]*anna +request +(anna|bert) owns the key/,
  )
})

test('joins a cluster with one member that leaves after the given time', async (t) => {
  const seed = await startMember(t, { nodeName: 'seed' })
  const { status, output } = await demo(t, '--join', `127.0.0.1:${seed.localMember().port}`, '--for', '3')
  assert.equal(status, 0, output)
  await seed.waitFor({ name: 'newcomer', status: 'left' }, 1, { signal: AbortSignal.timeout(20_000) })
})

test('prints the usage for wrong flags, and the error of a failed join', async (t) => {
  const wrong = await demo(t, '--for', 'ever')
  assert.deepEqual([wrong.status, /Usage: npm start/.test(wrong.output)], [1, true])
  const alone = await demo(t, '--join', '127.0.0.1:1')
  assert.deepEqual([alone.status, /^ERR_JOIN_FAILED/m.test(alone.output)], [1, true])
})
