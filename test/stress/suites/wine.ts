/**
 * A Windows checkout with Node.js for Windows, under Wine. This runs the Windows code of Node.js and
 * libuv, but not the Windows kernel. Wine's `cmd.exe` cannot run npm's shims, so the commands of
 * the npm scripts are started directly.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { blocksOf, patternOf } from '../../integration/docs/pages.ts'
import { Wine } from '../../integration/system/wine.ts'
import { run } from '../../package/installations.ts'
import { checkout } from '../../support/checkout.ts'
import { withoutNamespaces } from '../../support/networks/virtual-network.ts'
import { suiteScope } from '../../support/suite-scope.ts'
import { withoutProgram } from '../../support/tools.ts'

const REQUEST = `
import { Cluster } from 'folkmoot'

const options = { bind: '127.0.0.1:0', suspicionMult: 100, encryptionKeys: [new Uint8Array(32).fill(7)] }
const server = await Cluster.create({ ...options, nodeName: 'server' })
await server.subscribe('greet', (message) => 'hello, ' + message.text()).ready
const client = await Cluster.create({ ...options, nodeName: 'client' })
await client.join(['127.0.0.1:' + server.localMember().port])
await client.waitFor({ name: 'server' }, 1)
const reply = await client.request('server', 'greet', process.platform, { timeout: 60_000 })
console.log(reply.from + ': ' + reply.text())
await Promise.all([client.shutdown(), server.shutdown()])
`

describe('Node.js for Windows', { skip: withoutProgram('wine') || withoutNamespaces }, () => {
  const scope = suiteScope()
  let directory: string
  let clone: string
  let wine: Wine
  const node = (...args: string[]) => wine.spawn(clone, 'node', ...args)
  const folkmoot = (...args: string[]) => node('lib/folkmoot.js', ...args)
  const program = (name: string, code: string) => {
    writeFileSync(join(clone, name), code)
    return name
  }

  before(async () => {
    directory = mkdtempSync(join(tmpdir(), 'folkmoot-wine-'))
    clone = join(directory, 'folkmoot')
    await run('git', ['clone', '--quiet', '--config', 'core.autocrlf=true', checkout, clone])
    const forWindows = ['--os=win32', '--cpu=x64', '--ignore-scripts']
    await run('npm', ['ci', ...forWindows, '--prefer-offline', '--no-audit', '--no-fund'], { cwd: clone })
    wine = await Wine.start(scope, directory)
  })

  after(async () => {
    await wine?.stop()
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 })
  })

  test('builds the same modules as Linux', async () => {
    const { scripts } = JSON.parse(readFileSync(join(clone, 'package.json'), 'utf8'))
    for (const command of [scripts.prepare, scripts.build])
      await wine.spawn(clone, ...command.split(' ')).succeeds()
    const modules = (root: string) =>
      readdirSync(join(root, 'lib'))
        .filter((file) => file.endsWith('.js'))
        .map((file) => file.replace(/-[\w-]{8}\.js$/, '.js'))
        .sort()
    assert.deepEqual(modules(clone), modules(checkout))
    assert.equal(await run('git', ['status', '--porcelain'], { cwd: clone }), '')
  })

  test('runs the demo', async () => {
    const output = await node('docs/examples/start.mjs', '--for', '45').succeeds()
    assert.match(output, /member-join +bert.*greeting: hello.*member-failed +cleo.*leaving/s)
  })

  test("runs the README's program with objects", async (t) => {
    const first = blocksOf('README.md').find(({ code }) => code.includes('objects('))
    assert.ok(first?.output !== undefined, 'the README shows a program and its output')
    const running = node(program('first.mjs', first.code), 'one')
    t.after(() => running.kill())
    await running.prints(patternOf(first.output))
  })

  test('sends a request between two members', async () => {
    assert.equal(await node(program('request.mjs', REQUEST)).succeeds(), 'server: hello, win32\n')
  })

  test('runs the agent, with a handler that has a quoted argument', async (t) => {
    const script = program('arguments.cjs', 'console.log(JSON.stringify(process.argv.slice(2)))')
    const handler = `-event-handler=query:arguments=node ${script} "two words"`
    const agent = folkmoot('agent', '-node=one', '-bind=127.0.0.1', handler)
    t.after(() => agent.kill())
    await agent.prints(/Log data will now stream/)
    assert.match(await folkmoot('members').succeeds(), /^one +127\.0\.0\.1:7946 +alive/)
    const responses = await folkmoot('query', '-timeout=20s', 'arguments').succeeds()
    assert.match(responses, /Response from 'one': \["two words"\]/)
    await folkmoot('leave').succeeds()
    await agent.succeeds()
  })

  test('passes the unit tests', async (t) => {
    const output = await node('dist/test/tools/runner/run.js', 'unit/').succeeds()
    for (const line of output.match(/^(Skipped: |\d+ passed).*/gm) ?? []) t.diagnostic(line)
  })
})
