/** Streams a worker's answer to a browser with server-sent events. Start it with `node run.mjs stream`. */
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { Cluster, handleSignals, RequestFailed } from 'folkmoot'

/** Covers the wait for a worker and the whole answer. */
const JOB_TIMEOUT_MS = 100_000
/** Leaves a job 20 s for its answer. With a lower value, users learn of an overload sooner. */
const MAX_WAIT_MS = 80_000
/** The page gives up on a silent response, and so do proxies. */
const HEARTBEAT_INTERVAL_MS = 3_000
/** Room for the 8,000 characters that the page allows, in any language. */
const MAX_PROMPT_BYTES = 32_000
const EVENT_HEADERS = {
  'content-type': 'text/event-stream',
  'cache-control': 'no-store',
  // Otherwise nginx holds the words back until its buffer is full.
  'x-accel-buffering': 'no',
}

const { NAME, HOST, PORT, CLUSTER_PORT, SEEDS } = process.env
const page = readFileSync(new URL('stream.html', import.meta.url))

const cluster = await Cluster.create({
  nodeName: NAME,
  tags: { role: 'gateway' },
  bind: `${HOST}:${CLUSTER_PORT}`,
  seeds: SEEDS?.split(','),
})

/**
 * JSON keeps a line break in the text from ending the event.
 *
 * @param {string} type
 * @param {string} data
 */
const event = (type, data) => `event: ${type}\ndata: ${JSON.stringify(data)}\n\n`

/**
 * @param {string} prompt
 * @param {AbortSignal} signal
 */
async function* eventsOf(prompt, signal) {
  try {
    const tags = { role: 'writer' }
    const parts = await cluster.requestAny('answer', prompt, {
      tags,
      stream: true,
      timeout: JOB_TIMEOUT_MS,
      maxWait: MAX_WAIT_MS,
      signal,
    })
    yield event('started', parts.from)
    for await (const part of parts) yield event('part', part.text())
    yield event('done', parts.from)
  } catch (error) {
    if (signal.aborted) return
    console.error(`${NAME}: ${error}`)
    yield event('failed', error instanceof RequestFailed ? error.reason : 'unavailable')
  }
}

const server = createServer(async (request, response) => {
  const [path] = String(request.url).split('?')
  if (path === '/') return response.writeHead(200, { 'content-type': 'text/html; charset=utf-8' }).end(page)
  if (path !== '/answer' || request.method !== 'POST') return response.writeHead(404).end()
  // The prompt is the body, since servers and proxies refuse a long URL.
  const length = request.headers['content-length']
  if (length === undefined) return response.writeHead(411).end()
  if (Number(length) > MAX_PROMPT_BYTES) return response.writeHead(413).end()
  const prompt = await text(request).catch(() => undefined)
  if (prompt === undefined) return response.destroy()

  // A closed tab cancels its job, whether that is waiting or running.
  const closed = new AbortController()
  // Clients ignore a line that begins with a colon.
  const heartbeat = setInterval(
    () => response.writableEnded || response.write(':\n\n'),
    HEARTBEAT_INTERVAL_MS,
  )
  response.on('close', () => {
    clearInterval(heartbeat)
    closed.abort()
  })
  response.writeHead(200, EVENT_HEADERS).flushHeaders()
  // The pipeline lets a slow browser slow down its worker. It rejects if the browser has left.
  pipeline(eventsOf(prompt, closed.signal), response).catch(() => undefined)
})

handleSignals(cluster, { server, drain: { deadline: JOB_TIMEOUT_MS + 10_000 } })
server.listen(Number(PORT), HOST, () => console.log(`${NAME} is ready`))
