/** The server and the page of "Sending a watch to a browser", behind nginx with its defaults. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { startNginx, withoutNginx } from '../../support/servers/nginx.ts'
import { open, setHidden, withoutBrowser } from '../dashboard/browser.ts'
import { skip } from './examples/instances.ts'
import { onLoopback, start } from './examples/programs.ts'
import { blocksOf, pages } from './pages.ts'

const blocks = pages.flatMap(blocksOf).filter(({ code }) => code.includes("'/live'"))
const codeOf = (kind: string) => blocks.find(({ info }) => info === kind)?.code ?? assert.fail(kind)
const READ = '(poll) => poll.votes }'
const LARGE_RESULT_BYTES = 300_000

/** Beside the fragment, a second server has the page, takes votes, and reports the open responses. */
async function startPoll(t: TestContext, read = READ) {
  const [live, control] = [await onLoopback(), await onLoopback()]
  const fragment = codeOf('js fragment')
    .replace("3000, '127.0.0.1'", `${live.env.PORT}, '${live.env.HOST}'`)
    .replace(READ, read)
  const code = `
    import { Cluster } from 'folkmoot'
    const cluster = await Cluster.create({ bind: '127.0.0.1:0' })
    ${fragment}
    const responses = new Set()
    server.on('request', (request, response) => {
      if (request.url !== '/live') return
      responses.add(response.on('close', () => responses.delete(response)))
    })
    createServer(async ({ url }, response) => {
      if (url === '/page') return response.setHeader('content-type', 'text/html; charset=utf-8').end(process.env.PAGE)
      if (url === '/vote') await polls.get('lunch').vote()
      response.end(JSON.stringify({ unsent: [...responses].map((one) => one.writableLength) }))
    }).listen(${control.env.PORT}, '${control.env.HOST}', () => console.log('ready')).unref()`
  async function run() {
    const program = start(t, code, { env: { PAGE: codeOf('html') } })
    await program.prints(/ready/)
    return program
  }
  const ask = async (path: string): Promise<{ unsent: number[] }> =>
    JSON.parse(await (await fetch(control.url + path)).text())
  const url = await startNginx(t, live.url, `location = /page { proxy_pass ${control.url}; }`)
  return { url, run, program: await run(), vote: () => ask('/vote'), status: () => ask('/') }
}

async function request(t: TestContext, url: string): Promise<IncomingMessage> {
  const sent = get(`${url}/live`).on('error', () => undefined)
  t.after(() => sent.destroy())
  const [response] = await once(sent, 'response', { signal: AbortSignal.timeout(60_000) })
  return response
}

/** Begins to read, and returns a function that waits until the stream has a text. */
function read(response: IncomingMessage): (text: string) => Promise<unknown> {
  let body = ''
  response.setEncoding('utf8').on('data', (text) => (body += text))
  return (text) => eventually(text, () => body.includes(text))
}

describe('a watch behind nginx', { skip: skip || withoutNginx, concurrency: 2 }, () => {
  test('sends each result and a heartbeat to two readers, and ends at a drain', async (t) => {
    const { url, program, vote, status } = await startPoll(t)
    const responses = [await request(t, url), await request(t, url)]
    const readers = responses.map(read)
    for (let votes = 0; votes <= 10; votes++) {
      for (const receives of readers) await receives(`data: ${votes}\n\n`)
      await vote()
    }
    for (const receives of readers) await receives('event: heartbeat\ndata:\n\n')

    responses[0].destroy()
    await eventually('one response has closed', async () => (await status()).unsent.length === 1)
    program.child.kill('SIGTERM')
    await program.exits(0)
    assert.doesNotMatch(program.output(), /deadline|Error/)
  })

  test('keeps one result for a reader that has stopped, which then gets the latest', async (t) => {
    const large = `(poll) => 'x'.repeat(${LARGE_RESULT_BYTES}) + '표' + poll.votes }`
    const { url, vote } = await startPoll(t, large)
    const response = await request(t, url)
    let [votes, votesWhileFull] = [0, 0]
    await eventually('the sockets have been full for 20 votes', async () => {
      const [unsent] = (await vote()).unsent
      votes++
      assert.ok(unsent < 2 * LARGE_RESULT_BYTES, `${unsent} bytes wait`)
      votesWhileFull = unsent > 0 ? votesWhileFull + 1 : 0
      return votesWhileFull === 20
    })
    await read(response)(`표${votes}"\n\n`)
  })

  test('the page', { skip: withoutBrowser }, async (t) => {
    const { url, program, run, vote, status } = await startPoll(t)
    const page = await open(t, `${url}/page`)
    const shows = (text: string) => page.getByText(text, { exact: true }).waitFor()
    await shows('0')

    await t.test('detects a silent server, and recovers', async () => {
      program.child.kill('SIGSTOP')
      await shows('Connecting…')
      program.child.kill('SIGCONT')
      await vote()
      await shows('1')
    })

    await t.test('has no connection while it is hidden', async () => {
      await setHidden(page, true)
      await eventually('no response is open', async () => (await status()).unsent.length === 0)
      await vote()
      await setHidden(page, false)
      await shows('2')
    })

    await t.test('reconnects after a drain and a 502', async () => {
      program.child.kill('SIGTERM')
      await page.waitForResponse((response) => response.status() === 502)
      await program.exits(0)
      await run()
      await shows('0')
    })
  })
})
