/** Runs the guide's worker that closes its subscription while its model server is down. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { blocksOf } from './pages.ts'

const PATIENT = { timeout: 60_000 }

test("the guide's worker fails only the jobs that it has taken, and returns with its model server", async (t) => {
  let isDown = false
  let failedChecks = 0
  const model = createServer((request, response) => {
    if (isDown && request.url === '/health') failedChecks += 1
    if (isDown) request.socket.destroy()
    else request.pipe(response)
  }).listen(0, '127.0.0.1')
  t.after(() => model.close().closeAllConnections())
  await once(model, 'listening')
  const address = model.address()
  assert.ok(typeof address === 'object' && address !== null)

  const block = blocksOf('docs/guide/jobs-and-streams.md').find(({ code }) =>
    code.includes('function serve('),
  )
  assert.ok(block)
  const file = join(folderOf(t), 'worker.mjs')
  writeFileSync(
    file,
    `export async function start(cluster) {\n${block.code.replaceAll(':8000', `:${address.port}`)}\n}`,
  )
  const worker = await tolerantMember(t, { nodeName: 'worker', threads: 'one' })
  const caller = await tolerantMember(t, { nodeName: 'caller', threads: 'one' })
  await caller.join([`127.0.0.1:${worker.localMember().port}`])
  await (await import(pathToFileURL(file).href)).start(worker)
  const ask = () =>
    caller.requestAny('answer', '안녕하세요', PATIENT).then(
      (reply) => reply.text(),
      ({ reason }) => reason,
    )
  assert.equal(await ask(), '안녕하세요')

  for (let outage = 1; outage <= 2; outage++) {
    isDown = true
    failedChecks = 0
    const batch = Promise.all(Array.from({ length: 40 }, ask))
    await eventually('a failed health check', () => failedChecks > 0)
    isDown = false
    const failures = (await batch).filter((text) => text !== '안녕하세요')
    assert.ok(failures.length >= 1 && failures.length <= 4, `outage ${outage}: ${failures}`)
  }
})
