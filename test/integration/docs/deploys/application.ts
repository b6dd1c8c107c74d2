/**
 * What an application adds to a recipe: a slow start, long jobs that run a child process, a pool that it
 * closes, WebSockets, and the guide's handler for a model server.
 */
import assert from 'node:assert/strict'
import { blockWith } from '../pages.ts'

/** Longer than the 3 s for which PM2 waits by default. */
const START_MS = 6_000
/** Longer than the 5 s for which the recipes keep their server open. */
const JOB_SECONDS = 8

/**
 * Accepts WebSockets on each server that has had a request, and never closes them. It needs no package
 * and no access to the server, so it also works in the bundle of a framework.
 */
const WEBSOCKETS = `
  const { createHash } = process.getBuiltinModule('node:crypto')
  function acceptWebSocket(request, socket) {
    if (request.url !== '/plain') return
    const key = request.headers['sec-websocket-key'] + '258EAFA5-E914-47DA-95CA-C5AB0DC85B11'
    const accept = createHash('sha1').update(key).digest('base64')
    socket.on('error', () => undefined).on('end', () => socket.end()).resume()
    socket.write('HTTP/1.1 101 Switching Protocols\\r\\nconnection: upgrade\\r\\nupgrade: websocket\\r\\n')
    socket.write('sec-websocket-accept: ' + accept + '\\r\\n\\r\\n')
  }
  process.getBuiltinModule('node:diagnostics_channel').subscribe('http.server.request.start', ({ server }) => {
    server.off('upgrade', acceptWebSocket).on('upgrade', acceptWebSocket)
  })
`

/** An open file stands in for the pool, since it also rejects each use after its `close()`. */
const APPLICATION = `
  const { setTimeout: pause } = process.getBuiltinModule('node:timers/promises')
  const runProgram = process.getBuiltinModule('node:util').promisify(process.getBuiltinModule('node:child_process').execFile)
  const openFile = await process.getBuiltinModule('node:fs/promises').open(process.execPath)
  globalThis.closePools = () => openFile.close().then(() => console.log('the pool is closed'))
  await pause(${START_MS})
  ${WEBSOCKETS}
  ${blockWith('docs/guide/jobs-and-streams.md', ':8000/answer')}
  cluster.subscribe('lookup', () => openFile.stat().then(() => String(process.pid)))
  cluster.subscribe('job', async () => {
    const child = runProgram('sleep', ['${JOB_SECONDS}'])
    console.log('a job has started')
    await child
    await openFile.stat()
    return String(process.pid)
  }, { concurrency: 4 });
`

const FASTIFY_PLUGINS = `
  app.addHook('onClose', async () => closePools())
  await app.register(import('${import.meta.resolve('@fastify/websocket')}'))
  app.get('/fastify', { websocket: true }, () => undefined)
`

/** The paths at which an application accepts WebSockets. */
export const WEBSOCKET_PATHS = {
  plain: '/plain',
  fastify: '/fastify',
  socketIo: '/socket.io/?EIO=4&transport=websocket',
}

/** Like `replace()`, but fails if the manual no longer has the text. */
export function edit(code: string, text: string | RegExp, replacement: string): string {
  const edited = code.replace(text, replacement)
  assert.notEqual(edited, code, `the recipe has ${text}`)
  return edited
}

/** Where a program of the manual ends its pool: the text to find, and its replacement. */
const CLOSING_HOOKS = {
  comment: [/\/\/ Close your pools here.*/, 'await closePools()'],
  fastify: [/^const app = .*/m, `$&${FASTIFY_PLUGINS}`],
  nest: ['class AppModule {', '$& onModuleDestroy() { return closePools() }'],
} as const

export function withApplication(code: string, hook: keyof typeof CLOSING_HOOKS = 'comment'): string {
  const [text, replacement] = CLOSING_HOOKS[hook]
  return edit(edit(code, text, replacement), /^ *await cluster\.warmUp\(/m, `${APPLICATION}$&`)
}
