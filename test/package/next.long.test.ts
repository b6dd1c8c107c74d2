/**
 * The documented route in Next.js: beside `node_modules`, in the folder that is made for
 * Docker, and in `next dev`.
 */
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { hostname, tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { blockWith } from '../integration/docs/pages.ts'
import { eventually } from '../support/eventually.ts'
import { addressOf } from '../support/local.ts'
import { tolerantMember } from '../support/members.ts'
import { freePort } from '../support/networks/addresses.ts'
import { isRunning } from '../support/processes/child-process.ts'
import { IS_FULL_MATRIX } from '../support/scale.ts'
import { blockUnder, consumer, folderIn, hosts, run, withoutRegistry } from './installations.ts'

const skip = await withoutRegistry()
/** The default name of a member. */
const HOST = hostname()
const next = async () => join(await hosts(), 'node_modules', 'next', 'dist', 'bin', 'next')

const ROUTE = join('app', 'members', 'route.js')

const SLOW_ROUTE = `export const dynamic = 'force-dynamic'
export function GET(request) {
  const start = async (body) => {
    body.enqueue(Buffer.from('first '))
    await new Promise((resolve) => setTimeout(resolve, Number(new URL(request.url).searchParams.get('ms'))))
    body.enqueue(Buffer.from('last'))
    body.close()
  }
  return new Response(new ReadableStream({ start: (body) => void start(body) }))
}`

/** Sends one request after another. Resolves with the code of the first error. */
async function askUntilRefused(url: string): Promise<unknown> {
  try {
    for (;;) assert.equal(await (await fetch(url)).text(), 'first last')
  } catch (error) {
    return Object(error).cause?.code ?? error
  }
}

/** A project with the route `/members`. */
async function project(t: TestContext, config: string, route: string): Promise<string> {
  const folder = folderIn(t, await hosts(), {
    'package.json': '{ "name": "app", "version": "1.0.0" }',
    'next.config.mjs': config,
  })
  cpSync(join(await consumer(), 'node_modules'), join(folder, 'node_modules'), { recursive: true })
  mkdirSync(join(folder, 'app', 'members'), { recursive: true })
  writeFileSync(
    join(folder, 'app', 'layout.js'),
    'export default function Layout({ children }) { return <html><body>{children}</body></html> }\n',
  )
  writeFileSync(join(folder, ROUTE), route)
  return folder
}

async function build(t: TestContext, config: string, threads = 'per-actor'): Promise<string> {
  const route = blockUnder('Next.js', 'js').replace('Cluster.create({', `$& threads: '${threads}',`)
  const folder = await project(t, config, route)
  const env = { NEXT_TELEMETRY_DISABLED: '1' }
  await run(process.execPath, [await next(), 'build'], { cwd: folder, env })
  return folder
}

type Get = () => Promise<unknown>

/**
 * Starts the server. `use` gets a function that gives what the route answers, or what the server
 * printed if it fails.
 */
async function serving(
  cwd: string,
  command: string[],
  use: (get: Get, server: ChildProcess, url: string) => Promise<unknown>,
  variables = {},
) {
  const port = `${await freePort('127.0.0.1')}`
  const env = {
    ...process.env,
    ...variables,
    HOSTNAME: '127.0.0.1',
    PORT: port,
    NEXT_TELEMETRY_DISABLED: '1',
  }
  const server = spawn(process.execPath, command, { cwd, env })
  const gone = once(server, 'exit')
  let output = ''
  for (const stream of [server.stdout, server.stderr])
    stream.on('data', (text) => {
      output += text
    })
  const until = (holds: () => boolean) => eventually(() => output, holds, { within: 60_000 })
  try {
    await until(() => output.includes('Ready'))
    return await use(
      async () => {
        const answer = await fetch(`http://127.0.0.1:${port}/members`)
        if (answer.ok) return await answer.json()
        await until(() => output.includes('Error'))
        return output
      },
      server,
      `http://127.0.0.1:${port}`,
    )
  } finally {
    server.kill('SIGKILL')
    await gone
  }
}

const answerOf = (cwd: string, ...command: string[]) => serving(cwd, command, (get) => get())

/**
 * Moves what `output: 'standalone'` has made to another place, as into an image. Nothing
 * else stays.
 */
function moveAway(t: TestContext, folder: string): string {
  const home = join(folderIn(t, tmpdir()), 'image')
  renameSync(join(folder, '.next', 'standalone'), home)
  rmSync(folder, { recursive: true })
  // Next.js repeats the folders below the uppermost lock file.
  return join(home, basename(folder))
}

test('runs in Next.js without settings', { skip }, async (t) => {
  const folder = await build(t, "export default process.env.PORT ? {} : { output: 'standalone' }\n")
  assert.deepEqual(await answerOf(folder, await next(), 'start'), [HOST])
  assert.deepEqual(await answerOf(moveAway(t, folder), 'server.js'), [HOST])
})

test('builds a module with objects, whose state a page and a route share', { skip }, async (t) => {
  const carts = "import { carts } from '../carts.mjs'\nexport const dynamic = 'force-dynamic'\n"
  const add = "await carts.get('민지').add()"
  const route = `${carts}export const GET = async () => Response.json(${add})`
  const folder = await project(t, 'export default {}\n', route)
  writeFileSync(join(folder, 'app', 'carts.mjs'), blockWith('docs/guide/frameworks.md', '// carts.mjs'))
  mkdirSync(join(folder, 'app', 'cart'))
  const page = `${carts}export default async function Page() { return <output>{${add}}</output> }`
  writeFileSync(join(folder, 'app', 'cart', 'page.js'), page)
  await run(process.execPath, [await next(), 'build'], { cwd: folder, env: { NEXT_TELEMETRY_DISABLED: '1' } })
  await serving(folder, [await next(), 'start'], async (get, _, url) => {
    assert.equal(await get(), 1)
    assert.match(await (await fetch(`${url}/cart`)).text(), /<output>2<\/output>/)
    assert.equal(await get(), 3)
  })
})

if (IS_FULL_MATRIX) {
  test("runs in Next.js with threads: 'one' and the documented setting", { skip }, async (t) => {
    const folder = await build(t, blockUnder('Next.js', 'js bundle'), 'one')
    assert.deepEqual(await answerOf(moveAway(t, folder), 'server.js'), [HOST])
  })

  test('finishes all requests, leaves and exits on SIGTERM under next start', { skip }, async (t) => {
    const folder = await project(t, 'export default {}\n', blockUnder('Next.js', 'js'))
    writeFileSync(
      join(folder, 'instrumentation.js'),
      blockUnder('Leaving on SIGTERM', 'js').replace('...network,', "$& bind: '127.0.0.1:0',"),
    )
    mkdirSync(join(folder, 'app', 'slow'))
    writeFileSync(join(folder, 'app', 'slow', 'route.js'), SLOW_ROUTE)
    await run(process.execPath, [await next(), 'build'], {
      cwd: folder,
      env: { NEXT_TELEMETRY_DISABLED: '1' },
    })
    const FOLKMOOT_KEY = Buffer.alloc(32, 1).toString('base64')
    const peer = await tolerantMember(t, { nodeName: 'peer', encryptionKeys: [FOLKMOOT_KEY] })
    const [, variable, value] =
      /^(\w+)=(\w+) next start$/m.exec(blockUnder('Leaving on SIGTERM', 'sh')) ?? assert.fail()
    const env = { [variable]: value, SEEDS: addressOf(peer), FOLKMOOT_KEY }
    await serving(
      folder,
      [await next(), 'start', '--hostname=127.0.0.1'],
      async (get, server, url) => {
        await eventually('the join', async () => isDeepStrictEqual(await get(), [HOST, 'peer'].sort()))
        const long = await fetch(`${url}/slow?ms=12000`)
        const clients = Array.from({ length: 8 }, () => askUntilRefused(`${url}/slow?ms=100`))
        server.kill('SIGTERM')
        assert.deepEqual(await Promise.all(clients), Array(8).fill('ECONNREFUSED'))
        assert.equal(await long.text(), 'first last')
        await eventually('the exit', () => !isRunning(server), { within: 60_000 })
        await eventually('the departure', () => ['left', 'failed'].includes(peer.member(HOST)?.status ?? ''))
        assert.deepEqual([peer.member(HOST)?.status, server.exitCode], ['left', 0])
      },
      env,
    )
  })

  test('keeps its member in next dev when a file is saved', { skip }, async (t) => {
    // A second member would find the port taken.
    const bind = `127.0.0.1:${await freePort('127.0.0.1')}`
    const route = blockUnder('Next.js', 'js').replace('127.0.0.1:0', bind)
    const folder = await project(t, 'export default {}\n', route)
    const saved = route.replace('.map(({ name }) => name)', '.length')
    await serving(folder, [await next(), 'dev'], async (get) => {
      assert.deepEqual(await get(), [HOST])
      writeFileSync(join(folder, ROUTE), saved)
      const answer = await eventually('an answer of the new file', async () => {
        const found = await get()
        return !isDeepStrictEqual(found, [HOST]) && found
      })
      assert.equal(answer, 1)
    })
  })
}
