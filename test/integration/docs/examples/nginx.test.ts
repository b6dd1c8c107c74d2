/** The programs with server-sent events behind nginx, which buffers responses and cuts off silent ones. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { addressOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'
import { startNginx, withoutNginx } from '../../../support/servers/nginx.ts'
import { skip } from './instances.ts'
import { importOf, onLoopback, recipe, start } from './programs.ts'

/** A release waits for the default of 60 s. */
const READ_TIMEOUT = IS_FULL_MATRIX ? '' : 'proxy_read_timeout 22s;'
const WORDS = ['one', '둘', 'drei']

/** Requests the URL, and returns a function that waits for a text in the body. */
function openEvents(t: TestContext, url: string, prompt?: string): (text: string) => Promise<unknown> {
  let body = ''
  const sent = request(url, { method: prompt === undefined ? 'GET' : 'POST' }).end(prompt)
  sent.on('response', (response) => response.setEncoding('utf8').on('data', (text) => (body += text)))
  sent.on('error', (error) => (body += error))
  t.after(() => sent.destroy())
  return (text) =>
    eventually(
      () => `${text} in ${JSON.stringify(body)}`,
      () => body.includes(text),
    )
}

/** Resolves when an nginx with the same settings has given up on a silent server. */
async function outlastReadTimeout(t: TestContext): Promise<void> {
  const { url, env } = await onLoopback()
  const silent = createServer().listen(Number(env.PORT), env.HOST)
  t.after(() => silent.close().closeAllConnections())
  await once(silent, 'listening')
  assert.equal((await fetch(await startNginx(t, url, READ_TIMEOUT))).status, 504)
}

describe('behind nginx', { skip: skip || withoutNginx, concurrency: 2 }, () => {
  test('the gateway answers a job that has waited, word by word', async (t) => {
    const worker = await tolerantMember(t, { nodeName: 'worker', tags: { role: 'writer' } })
    const { url, env } = await onLoopback()
    const gateway = start(t, importOf('stream-gateway.mjs'), {
      env: { ...env, NAME: 'gateway', CLUSTER_PORT: '0', SEEDS: addressOf(worker) },
    })
    await gateway.prints(/is ready/)
    const receives = openEvents(t, `${await startNginx(t, url, READ_TIMEOUT)}/answer`, 'count')
    await outlastReadTimeout(t)

    worker.subscribe('answer', async function* () {
      for (const word of WORDS) {
        yield word
        await receives(`event: part\ndata: "${word}"\n\n`)
      }
    })
    await receives('event: done')
    gateway.child.kill('SIGTERM')
    await gateway.exits(0)
  })

  test('the recipe for server-sent events delivers each message after a silence', async (t) => {
    const publisher = await tolerantMember(t, { nodeName: 'publisher' })
    const server = start(t, recipe('events.mjs'), { args: ['web', addressOf(publisher)] })
    const url = await server.prints(/http:\S+(?=\n)/)
    const receives = openEvents(t, `${await startNginx(t, url, READ_TIMEOUT)}/sports`)
    await outlastReadTimeout(t)

    for (const word of WORDS) {
      await publisher.publish('news', word, { subject: 'sports' })
      await receives(`data: "${word}"\n\n`)
    }
    server.child.kill('SIGTERM')
    await server.exits(0)
  })
})
