/** The recipes for code that comes from Redis or NATS, as a reader would run them. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import type { Cluster } from 'folkmoot'
import { eventually } from '../../support/eventually.ts'
import { addressOf, programFolder } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { startBystanders } from './examples/bystanders.ts'
import { Program, writeRecipes } from './programs.ts'

const folder = programFolder()
writeRecipes('recipes.md', folder)
const recipes = writeRecipes('frameworks.md', folder)
const unix = { skip: process.platform === 'win32' && 'the signals of Unix' }

test('streams what a script publishes, and breaks off the streams at a drain', unix, async (t) => {
  const watcher = await tolerantMember(t, { nodeName: 'watcher' })
  await startBystanders(t, addressOf(watcher))
  const changes: string[] = []
  for (const type of ['resync', 'owners-changed'] as const) watcher.on(type, () => changes.push(type))
  const server = new Program(t, join(folder, 'events.mjs'), 'web', addressOf(watcher))
  const [url, port] = await server.prints(/http:\/\/127\.0\.0\.1:(\d+)/)
  const [sports, gone] = await Promise.all(['sports', 'weather'].map((subject) => fetch(`${url}/${subject}`)))
  await gone.body?.cancel()
  assert.equal((await fetch(`${url}/`)).status, 404)
  const stalled = connect(Number(port), '127.0.0.1').on('error', () => undefined)
  t.after(() => stalled.destroy())
  stalled.write('GET /bulk HTTP/1.1\r\nhost: web\r\n\r\n')
  await once(stalled, 'readable')
  await watcher.waitFor({ name: 'web' }, 1)
  for (let i = 0; i < 20; i++) await watcher.publish('news', 'x'.repeat(2 ** 20), { subject: 'bulk' })

  await eventually(
    'the join of the server',
    () => changes.includes('resync') && changes.includes('owners-changed'),
  )
  changes.length = 0
  await new Program(t, join(folder, 'publish.mjs'), addressOf(watcher), 'sports', 'goal\n\ndata: 2').ends()
  await watcher.waitFor({ status: 'left' }, 1)
  assert.deepEqual(changes, ['resync'])

  let events = ''
  const broken = assert.rejects(async () => {
    for await (const text of sports.body?.pipeThrough(new TextDecoderStream()) ?? []) events += text
  }, /terminated/)
  await eventually('the event', () => events.includes('data: 2"\n\n'))
  await server.ends('SIGTERM')
  assert.doesNotMatch(server.output, /the result is "deadline"/)
  await broken
  // A slow run also gets heartbeats.
  assert.equal(events.replaceAll(/^:\n\n/gm, ''), 'data: "goal\\n\\ndata: 2"\n\n')
})

test('keeps one member and only the newest handler across reloads', async (t) => {
  const members = new Set<Cluster>()
  t.after(() => Promise.all([...members].map((cluster) => cluster.shutdown())))
  for (const version of ['version 1', 'version 2']) {
    const file = join(folder, `${version}.mjs`)
    writeFileSync(file, String(recipes.get('page.mjs')).replace('version 1', version))
    const { cluster } = await import(pathToFileURL(file).href)
    members.add(cluster)
    assert.equal((await cluster.request('dev', 'page', '', { timeout: 60_000 })).text(), version)
  }
  assert.equal(members.size, 1)
})

test('warns of a second member of the same name in the process, until the first has shut down', async (t) => {
  const warnings: string[] = []
  const onWarning = ({ message }: Error) => void (message.includes('globalThis') && warnings.push(message))
  process.on('warning', onWarning)
  t.after(() => process.off('warning', onWarning))
  await (await tolerantMember(t, { nodeName: 'ended' })).shutdown()
  await tolerantMember(t, { nodeName: 'ended' })
  await tolerantMember(t, { nodeName: 'ended', label: 'another cluster' })
  const first = await tolerantMember(t, { nodeName: 'twice' })
  await assert.rejects(tolerantMember(t, { nodeName: 'twice', bind: addressOf(first) }), {
    code: 'ERR_BIND_FAILED',
  })
  await eventually('the warning', () => warnings.length > 0)
  assert.deepEqual(
    warnings.map((message) => message.split(':')[0]),
    ['twice'],
  )
})
