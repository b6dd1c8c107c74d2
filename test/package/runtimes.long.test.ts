/**
 * Places beside plain Node, as documented: a program joins a member, exchanges requests with it over
 * encrypted links, hears that another one failed, and leaves.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, readdirSync, renameSync, symlinkSync } from 'node:fs'
import { tmpdir, totalmem } from 'node:os'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Cluster } from 'folkmoot'
import { programOf } from '../integration/docs/pages.ts'
import { eventually } from '../support/eventually.ts'
import { addressOf, DETECTING } from '../support/local.ts'
import { IS_FULL_MATRIX } from '../support/scale.ts'
import {
  blockUnder,
  bundlers,
  consumer,
  folderIn,
  hosts,
  officialNode,
  run,
  shellWith,
  withoutRegistry,
} from './installations.ts'

const skip = await withoutRegistry()

const KEY = Buffer.alloc(32, 7).toString('base64')
const GUEST = `import { Cluster } from 'folkmoot'
const cluster = await Cluster.create({ nodeName: 'guest', bind: '127.0.0.1:0', encryptionKeys: ['${KEY}'] })
cluster.subscribe('echo', ({ payload }) => payload)
cluster.subscribe('ask-back', async ({ source, payload }) => (await cluster.request(source, 'echo', payload, { timeout: 60_000 })).payload)
cluster.on('member-failed', async ({ members }) => {
  console.log('failed', ...members.map(({ name }) => name))
  await cluster.leave()
  await cluster.shutdown()
})
await cluster.join([process.argv.at(-1)])
console.log('joined', ...cluster.members().map(({ name }) => name).sort())
`

/**
 * Runs a command with the address of a member, beside which another one fails. Without the network on
 * its main thread, the guest accepts links but cannot dial one.
 */
async function runBesideMembers(
  t: TestContext,
  command: string,
  cwd: string,
  env: NodeJS.ProcessEnv,
  canDial = true,
) {
  const create = (nodeName: string) =>
    Cluster.create({ nodeName, ...DETECTING, bind: '127.0.0.1:0', encryptionKeys: [KEY] })
  const [seed, victim] = await Promise.all([create('seed'), create('victim')])
  t.after(() => Promise.all([seed.shutdown(), victim.shutdown()]))
  await victim.join([addressOf(seed)])

  const guest = spawn('sh', ['-c', `exec ${command.trim()} ${addressOf(seed)}`], {
    cwd,
    env: { ...process.env, ...env, NO_COLOR: '1', DENO_NO_UPDATE_CHECK: '1' },
  })
  t.after(() => guest.kill('SIGKILL'))
  const ended = once(guest, 'close')
  let output = ''
  for (const stream of [guest.stdout, guest.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text
    })
  await eventually(
    () => output,
    () => output.includes('joined') || guest.exitCode !== null,
    { within: 60_000 },
  )
  assert.equal(guest.exitCode, null, output)
  seed.subscribe('echo', ({ payload }) => payload)
  await seed.waitFor({ name: 'guest' }, 1)
  const payload = randomBytes(2 ** 20)
  const request = (topic: string) => seed.request('guest', topic, payload, { timeout: 60_000 })
  assert.ok(payload.equals((await request('echo')).payload))
  if (canDial) assert.ok(payload.equals((await request('ask-back')).payload))
  else await assert.rejects(request('ask-back'), { reason: 'threw', message: /unreachable/ })
  // Busy links move to direct connections, which must work with keys too.
  const hasMoved = async () => {
    assert.ok(payload.equals((await request('ask-back')).payload))
    return String(seed.links().map(({ path }) => path)) === 'direct,direct'
  }
  if (canDial) await eventually('both links are direct', hasMoved)
  if (canDial) await hasMoved()
  await victim.shutdown()
  const [status] = await ended
  assert.deepEqual([status, output], [0, 'joined guest seed victim\nfailed victim\n'])
  // The others hear of the end a moment later.
  await eventually('the leave', () => seed.member('guest')?.status === 'left')
}

/** The folder of a runtime's program for this system. */
async function programFolder(scope: string, ...path: string[]): Promise<string> {
  const packages = join(await hosts(), 'node_modules', scope)
  return join(packages, readdirSync(packages)[0], ...path)
}

for (const [heading, folder] of [
  ['Bun', () => programFolder('@oven', 'bin')],
  ['Deno', () => programFolder('@deno')],
  ['Permissions', async () => ''],
] as const) {
  test(`runs as documented under «${heading}»`, { skip }, async (t) => {
    const cwd = folderIn(t, await consumer(), { 'main.mjs': GUEST, 'package.json': '{}' })
    await runBesideMembers(t, blockUnder(heading, 'sh'), cwd, await shellWith('26', await folder()))
  })
}

test('holds 400 MB of states under Bun, which reports a heap limit that it does not have', {
  skip: skip || (totalmem() < 2 ** 32 && 'it needs 4 GiB of memory'),
}, async (t) => {
  const program = `import { Cluster } from 'folkmoot'
    import { objects } from 'folkmoot/objects'
    const cluster = await Cluster.create({ bind: '127.0.0.1:0' })
    const methods = { fill: (page) => void (page.text = 'x'.repeat(1_000_000)), length: (page) => page.text.length }
    const pages = objects(cluster, 'pages', { initial: { text: '' }, methods })
    for (let i = 0; i < 400; i++) await pages.get('쪽' + i, { timeout: 120_000 }).fill()
    console.log('length ' + await pages.get('쪽0', { timeout: 120_000 }).length())
    process.exit()`
  const cwd = folderIn(t, await consumer(), { 'main.mjs': program, 'package.json': '{}' })
  const stdout = await run(join(await programFolder('@oven', 'bin'), 'bun'), ['main.mjs'], { cwd })
  assert.match(stdout, /length 1000000/)
})

test('runs where Node refuses the network to the main thread', { skip }, async (t) => {
  const cwd = folderIn(t, await consumer(), { 'main.mjs': GUEST, 'package.json': '{}' })
  const command = blockUnder('Permissions', 'sh').replace(' --allow-net', '')
  await runBesideMembers(t, command, cwd, await shellWith('26'), false)
})

if (IS_FULL_MATRIX) {
  test('runs as a single executable', { skip }, async (t) => {
    const folder = folderIn(t, await bundlers(), {
      'main.js': GUEST,
      'build.mjs': programOf('bundlers/esbuild.mjs'),
      'sea.json': blockUnder('Single executables', 'json'),
    })
    mkdirSync(join(folder, 'node_modules'))
    symlinkSync(join(await consumer(), 'node_modules', 'folkmoot'), join(folder, 'node_modules', 'folkmoot'))
    const env = await shellWith('26', dirname(await officialNode('26')))
    await run('node', ['build.mjs'], { cwd: folder, env })
    await run('node', ['--build-sea', 'sea.json'], { cwd: folder, env })
    const home = join(folderIn(t, tmpdir()), 'program')
    renameSync(join(folder, 'out'), home)
    await runBesideMembers(t, './program', home, env)
  })
}
