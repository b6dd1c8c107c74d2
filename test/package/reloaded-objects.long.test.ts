/** Next.js and Vite evaluate the module of a kind more than once in one process. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { eventually } from '../support/eventually.ts'
import { freePort } from '../support/networks/addresses.ts'
import { consumer, folderIn, hosts, LONG_COMMAND_TIMEOUT_MS, run, withoutRegistry } from './installations.ts'

const skip = await withoutRegistry()

const START_TIMEOUT_MS = 120_000
const NEXT_ENV = { NEXT_TELEMETRY_DISABLED: '1' }

const moduleOf = (options: string): string => `import { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'

globalThis.member ??= Cluster.create({ bind: '127.0.0.1:0' })
export const wallets = objects(await globalThis.member, 'wallets', {
  replace: true,
  ${options}
})
`
const FIRST = moduleOf(`initial: { euros: 0 },
  methods: { add: (wallet) => ++wallet.euros, show: (wallet) => '잔액 ' + wallet.euros },`)
/** It renames a property, adds a nested one, and changes both methods. */
const EDITED = moduleOf(`initial: { cents: 0, stats: { deposits: 0 } },
  migrations: [{ id: 'cents', from: { euros: 0 }, to: (old) => ({ cents: old.euros * 100 }) }],
  methods: {
    add: (wallet) => (wallet.stats.deposits++, (wallet.cents += 100)),
    show: (wallet) => '잔액 ' + wallet.cents + ' cents, ' + wallet.stats.deposits + ' deposits',
  },`)

const NEXT_FILES = {
  'app/layout.js': 'export default ({ children }) => <html><body>{children}</body></html>',
  'app/page.js': `import { wallets } from '../wallets.js'
export const dynamic = 'force-dynamic'
export default async function Page() {
  return <p>{await wallets.get('ada').show()}</p>
}`,
  'app/add/route.js': `import { wallets } from '../../wallets.js'
export const dynamic = 'force-dynamic'
export const GET = async () => Response.json(await wallets.get('ada').add())`,
}

const VITE_FILES = {
  'vite.config.js': `const wallets = (server) => async (request, response, next) => {
  try {
    const wallet = (await server.ssrLoadModule('/wallets.js')).wallets.get('ada')
    response.end(request.url === '/add' ? String(await wallet.add()) : '<p>' + (await wallet.show()) + '</p>')
  } catch (error) {
    next(error)
  }
}
export default { plugins: [{ name: 'wallets', configureServer: (server) => void server.middlewares.use(wallets(server)) }] }`,
}

async function project(t: TestContext, files: Record<string, string>): Promise<string> {
  const folder = folderIn(t, await hosts(), { 'package.json': '{ "type": "module" }', 'wallets.js': FIRST })
  cpSync(join(await consumer(), 'node_modules'), join(folder, 'node_modules'), { recursive: true })
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), text)
  }
  return folder
}

const toolOf = async (name: string): Promise<string> => join(await hosts(), 'node_modules', '.bin', name)

interface Shop {
  add(): Promise<string>
  show(): Promise<string | undefined>
}

/** The server ends before this returns, and so before its folder is removed. */
async function serving(cwd: string, tool: string, args: string[], use: (shop: Shop) => Promise<void>) {
  const port = await freePort('127.0.0.1')
  const env = { ...process.env, ...NEXT_ENV }
  const server = spawn(process.execPath, [await toolOf(tool), ...args, `--port=${port}`], {
    cwd,
    env,
    detached: true,
  })
  const closed = once(server, 'close')
  let output = ''
  for (const stream of [server.stdout, server.stderr])
    stream.on('data', (text) => {
      output += text
    })
  const get = async (path: string): Promise<string> => {
    const response = await fetch(`http://127.0.0.1:${port}${path}`)
    assert.equal(response.status, 200, output)
    return response.text()
  }
  try {
    await eventually(
      () => output,
      () => /ready in/i.test(output),
      { within: START_TIMEOUT_MS },
    )
    await use({ add: () => get('/add'), show: async () => /<p>(.*?)<\/p>/.exec(await get('/'))?.[1] })
  } finally {
    // `next dev` serves in a child process.
    if (server.pid !== undefined && server.exitCode === null) process.kill(-server.pid, 'SIGKILL')
    await closed
  }
}

async function assertOneState({ add, show }: Shop): Promise<void> {
  assert.equal(await add(), '1')
  assert.equal(await show(), '잔액 1')
  assert.equal(await add(), '2')
  assert.equal(await show(), '잔액 2')
}

async function assertEditApplies(folder: string, shop: Shop): Promise<void> {
  await assertOneState(shop)
  writeFileSync(join(folder, 'wallets.js'), EDITED)
  await eventually('the edit applies', async () => (await shop.show()) !== '잔액 2', {
    within: START_TIMEOUT_MS,
  })
  assert.equal(await shop.show(), '잔액 200 cents, 0 deposits')
  assert.equal(await shop.add(), '300')
  assert.equal(await shop.show(), '잔액 300 cents, 1 deposits')
}

test('builds in Next.js, whose page and route share one state', { skip }, async (t) => {
  const cwd = await project(t, NEXT_FILES)
  await run(process.execPath, [await toolOf('next'), 'build'], {
    cwd,
    env: NEXT_ENV,
    timeout: LONG_COMMAND_TIMEOUT_MS,
  })
  await serving(cwd, 'next', ['start', '--hostname=127.0.0.1'], assertOneState)
})

test('keeps and converts its states in next dev when the module is saved', { skip }, async (t) => {
  const cwd = await project(t, NEXT_FILES)
  await serving(cwd, 'next', ['dev', '--hostname=127.0.0.1'], (shop) => assertEditApplies(cwd, shop))
})

test('keeps and converts its states in Vite when the module is saved', { skip }, async (t) => {
  const cwd = await project(t, VITE_FILES)
  await serving(cwd, 'vite', ['--host=127.0.0.1', '--strictPort'], (shop) => assertEditApplies(cwd, shop))
})
