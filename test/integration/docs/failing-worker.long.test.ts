/** Runs the guide's worker beside a model server that is in trouble. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import type { Cluster } from 'folkmoot'
import { eventually } from '../../support/eventually.ts'
import { addressOf, folderOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { blockWith } from './pages.ts'

const WORKER = blockWith('docs/guide/jobs-and-streams.md', ':8000/answer')
const QUESTION = '안녕하세요'
/** Longer than the pause between two health checks. */
const SLOW_ANSWER_MS = 1_500

const echo: RequestListener = (request, response) => request.pipe(response)
const unavailable: RequestListener = (_request, response) => response.writeHead(503).end('<h1>Loading</h1>')
const reset: RequestListener = (request) => request.socket.destroy()
const silent: RequestListener = () => undefined

const startCaller = (t: TestContext) => tolerantMember(t, { nodeName: 'caller', threads: 'one' })

/** A worker with a model server of its own, whose two routes the test can replace. */
async function startWorker(t: TestContext, caller: Cluster, nodeName: string) {
  const routes = { answer: echo, health: echo }
  const model = createServer((request, response) =>
    (request.url === '/health' ? routes.health : routes.answer)(request, response),
  ).listen(0, '127.0.0.1')
  t.after(() => model.close().closeAllConnections())
  await once(model, 'listening')
  const address = model.address()
  assert.ok(typeof address === 'object' && address !== null)

  const file = join(folderOf(t), 'worker.mjs')
  const code = WORKER.replaceAll(':8000', `:${address.port}`)
  writeFileSync(file, `export async function start(cluster) {\n${code}\n}`)
  const worker = await tolerantMember(t, { nodeName, tags: { role: 'worker' }, threads: 'one' })
  worker.on('handler-failed', () => undefined)
  await worker.join([addressOf(caller)])
  await (await import(pathToFileURL(file).href)).start(worker)
  return routes
}

/** Resolves with the answer of each job, or with the reason of its failure. */
function ask(caller: Cluster, jobs: number, tags: Record<string, string>): Promise<string[]> {
  const job = () =>
    caller.requestAny('answer', QUESTION, { tags, timeout: 60_000 }).then(
      (reply) => reply.text(),
      ({ reason }) => reason,
    )
  return Promise.all(Array.from({ length: jobs }, job))
}

describe("the guide's worker", () => {
  test('never answers with the error page of its model server', async (t) => {
    const caller = await startCaller(t)
    const [broken] = await Promise.all(['broken', 'healthy'].map((name) => startWorker(t, caller, name)))
    broken.answer = unavailable
    const results = new Set<string>()
    await eventually('both workers have had a job', async () => {
      for (const result of await ask(caller, 200, { role: 'worker' })) results.add(result)
      return results.size > 1
    })
    assert.deepEqual([...results].sort(), ['threw', QUESTION])
  })

  test('keeps to its concurrency while its model server resets connections', async (t) => {
    const caller = await startCaller(t)
    const routes = await startWorker(t, caller, 'worker')
    let [received, open, mostOpen] = [0, 0, 0]
    routes.answer = (request, response) => {
      mostOpen = Math.max(mostOpen, open + 1)
      if (++received % 4 === 0) return reset(request, response)
      open += 1
      setTimeout(() => {
        open -= 1
        echo(request, response)
      }, SLOW_ANSWER_MS)
    }
    const results = await ask(caller, 16, { role: 'worker' })
    assert.equal(mostOpen, 4)
    assert.equal(results.filter((result) => result === QUESTION).length, 12)
  })

  test('gets no job while its tag reports an outage, and gets the waiting jobs after it', async (t) => {
    const caller = await startCaller(t)
    const [one, two] = await Promise.all(['one', 'two'].map((name) => startWorker(t, caller, name)))
    const isDown = (name: string) => caller.member(name)?.tags.model === 'down'
    const tags = { role: 'worker', model: 'up' }
    const answers = Array.from({ length: 20 }, () => QUESTION)
    one.answer = one.health = unavailable
    await eventually('one is down', () => isDown('one'))
    assert.deepEqual(await ask(caller, answers.length, tags), answers)

    for (const trouble of [reset, silent]) {
      two.answer = two.health = trouble
      await eventually(`two is down: ${trouble.name}`, () => isDown('two'))
      const waiting = ask(caller, answers.length, tags)
      two.answer = two.health = echo
      assert.deepEqual(await waiting, answers)
    }
  })
})
