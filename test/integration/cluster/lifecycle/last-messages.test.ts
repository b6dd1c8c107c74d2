/** The ordinary ways to end a process lose no work. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { addressOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { outputOf, startScript } from './scripts.ts'

test('a message that is published right before shutdown() arrives', async (t) => {
  const web = await tolerantMember(t, { nodeName: 'web' })
  let received = 0
  web.subscribe('news', () => void received++)
  web.subscribe('ping', () => '')
  await outputOf(startScript(t, 'call, publish and shut down', { seeds: [addressOf(web)] }))
  await eventually('the message arrives', () => received === 1)
})

// On a busy machine, a new link can take more than the second of a shutdown. `simulator/links/` has the usual case.
test('the first message of a script arrives, or its shutdown() warns', async (t) => {
  const web = await tolerantMember(t, { nodeName: 'web' })
  let received = 0
  web.subscribe('news', () => void received++)
  const output = await outputOf(startScript(t, 'publish and shut down', { seeds: [addressOf(web)] }))
  const hasWarned = /shutdown: discarded messages that were queued for "web"/.test(output)
  await eventually('the message arrives', () => hasWarned || received === 1)
})

test('the end of an await using block finishes running jobs and waiting messages', async (t) => {
  const web = await tolerantMember(t, { nodeName: 'web' })
  const worker = startScript(t, 'dispose of a worker', { seeds: [addressOf(web)] })
  await eventually('the worker subscribes', async () => (await web.subscribers('job')).length > 0)
  for (let i = 0; i < 60; i++) await web.publish('mail', 'text')
  const jobs = Promise.all([1, 2, 3, 4].map(() => web.request('script', 'job', '', { timeout: 60_000 })))
  await Promise.race([jobs, web.waitFor({ name: 'script', ready: false }, 1)])
  worker.child.kill('SIGUSR2')
  assert.deepEqual(
    (await jobs).map((reply) => reply.text()),
    ['done', 'done', 'done', 'done'],
  )
  assert.equal(await outputOf(worker), 'handled 60')
})
