/**
 * An idle connection stays open for a second after `until`, and a proxy can send a request on it. The
 * guide's servers must not let a response there hold the drain. They run in this process, so that
 * a busy machine cannot delay the request beyond that second.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { get, type IncomingMessage } from 'node:http'
import { connect } from 'node:net'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { eventually } from '../../support/eventually.ts'
import { programFolder } from '../../support/local.ts'
import { blockWith, programOf } from './pages.ts'

const folder = programFolder()
const MEMBER = `import { Cluster } from 'folkmoot'
const cluster = await Cluster.create({ bind: '127.0.0.1:0', tags: { role: 'web' } })`
const LISTEN = "listen(0, '127.0.0.1')"

/** Stops the program's server, and returns the response to a request on a connection from before. */
async function requestAfterUntil(t: TestContext, code: string, path: string): Promise<IncomingMessage> {
  const file = join(folder, `${t.name.replace(/\W+/g, '-')}.mjs`)
  const withoutSignals = code.replace(
    'handleSignals(cluster, {',
    'export const { close } = handleSignals(cluster, { signals: [],',
  )
  writeFileSync(file, `${withoutSignals}\nexport { server }`)
  const { server, close } = await import(pathToFileURL(file).href)
  t.after(() => close())
  await eventually('the server listens', () => server.listening)
  const socket = connect(server.address().port, '127.0.0.1')
  t.after(() => socket.destroy())
  await once(server, 'connection')
  void close()
  await eventually('the server is closing', () => !server.listening, { every: 10 })
  const headers = { accept: 'text/event-stream' }
  const [response] = await once(get({ path, headers, createConnection: () => socket }), 'response')
  return response
}

for (const [name, code] of Object.entries({
  'the guide to the shutdown': `${MEMBER}\n${blockWith('docs/guide/graceful-shutdown.md', 'isEndless')}\nserver.${LISTEN}`,
  'the recipe': programOf('events.mjs'),
}))
  test(`${name} breaks off a late event stream, so that the browser reconnects`, async (t) => {
    const warnings: string[] = []
    const onWarning = ({ message }: Error) => warnings.push(message)
    process.on('warning', onWarning)
    t.after(() => process.off('warning', onWarning))
    const response = await requestAfterUntil(t, code, '/sports')
    // After any other status or type, an EventSource gives up.
    assert.equal(response.statusCode, 200)
    assert.equal(response.headers['content-type'], 'text/event-stream')
    await assert.rejects(response.toArray(), { code: 'ECONNRESET' })
    assert.doesNotMatch(warnings.join(), /deadline/)
  })

test('the guide to Socket.IO refuses a late session', async (t) => {
  const block = blockWith('docs/guide/socket-io.md', 'server: io.httpServer')
  const code = `${MEMBER}
    const server = (await import('node:http')).createServer().${LISTEN}
    ${block.replace('new Server(3000,', 'new Server(server,')}`
  const response = await requestAfterUntil(t, code, '/socket.io/?EIO=4&transport=polling')
  assert.equal(response.statusCode, 403)
})
