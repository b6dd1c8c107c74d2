/**
 * A rolling restart of HTTP services under load in one process. Separate processes are in
 * rolling-restart.long.test.ts.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { type TestContext, test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { assertNoneLost, Gateway } from '../../../support/gateway.ts'
import { addressOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'

/** Starts a service, and returns a function that ends it as `handleSignals` does. */
async function start(t: TestContext, nodeName: string, seed: string): Promise<() => Promise<void>> {
  let requests = 0
  const server = createServer((_request, response) => {
    setTimeout(() => response.end('done'), (requests++ * 17) % 50)
  }).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const address = server.address()
  const http = typeof address === 'object' ? String(address?.port) : ''
  const cluster = await tolerantMember(t, { nodeName, tags: { role: 'web', http } })
  await cluster.join([seed])
  return async () => {
    await cluster.drain({ until: () => new Promise((resolve) => server.close(resolve)) })
    await cluster.shutdown()
  }
}

test('loses no request when services drain before they stop', async (t) => {
  const cluster = await tolerantMember(t, { nodeName: 'gateway' })
  const seed = addressOf(cluster)
  const names = ['web-0', 'web-1', 'web-2']
  const ends = await Promise.all(names.map((name) => start(t, name, seed)))
  await cluster.waitFor({ ready: true, tags: { role: 'web' } }, names.length)
  const gateway = new Gateway(cluster, 200)
  t.after(() => gateway.stop())
  await eventually('all have answered', () => gateway.answers.size === names.length)
  for (const [i, name] of names.entries()) {
    await ends[i]()
    ends[i] = await start(t, name, seed)
    await cluster.waitFor({ ready: true, name }, 1)
  }
  await eventually('the new ones have answered too', () => gateway.answers.size >= 2 * names.length)
  await eventually('300 responses', () => gateway.answered > 300)
  await gateway.stop()
  assertNoneLost(gateway, 300, 2 * names.length)
  for (const end of ends) await end()
})
