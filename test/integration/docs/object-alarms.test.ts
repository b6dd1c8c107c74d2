/** The alarms of docs/guide/objects.md, as their own text in virtual time. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { memoryStorage, simulate } from 'folkmoot/simulator'
import ts from 'typescript'
import { blockWith } from './pages.ts'

/** Runs the page's call of `objects()` for the kind `name`. */
async function startKind(t: TestContext, name: string, fetch?: (url: string, init: RequestInit) => Response) {
  const block = blockWith('docs/guide/objects.md', `objects(cluster, '${name}'`)
  const code = ts.transpile(block.slice(block.indexOf(`const ${name}`)), { target: ts.ScriptTarget.ES2022 })
  const create = new Function('objects', 'cluster', 'storage', 'fetch', `${code}; return ${name}`)
  const kinds: unknown[] = []
  function program(cluster: Cluster): void {
    cluster.on('handler-failed', () => undefined)
    kinds.push(create(objects, cluster, memoryStorage(), fetch))
  }
  const sim = await simulate({ nodes: 1, program })
  t.after(() => sim.end())
  return { sim, kind: Object(kinds[0]) }
}

test('only a paid order gets a receipt, which is repeated until the mail service takes it', async (t) => {
  const receipts: unknown[] = []
  const { sim, kind: orders } = await startKind(t, 'orders', (_, { headers }) => {
    receipts.push(new Headers(headers).get('idempotency-key'))
    return new Response('', { status: receipts.length === 1 ? 503 : 200 })
  })
  for (const key of ['paid', 'unpaid']) await sim.settled(orders.get(key).add('녹차'))
  await sim.advance('2m')
  assert.deepEqual(receipts, [])

  await sim.settled(orders.get('paid').pay())
  await sim.advance('2m')
  assert.deepEqual(receipts, ['paid', 'paid'])

  await sim.settled(Promise.all([orders.get('paid').pay(), orders.get('paid').add('milk')]))
  await sim.advance('2m')
  assert.deepEqual(receipts, ['paid', 'paid'])
})

test('an auction takes bids only between its start and its end', async (t) => {
  const { sim, kind: auctions } = await startKind(t, 'auctions')
  const lamp = auctions.get('lamp')
  await assert.rejects(sim.settled(lamp.bid(1)), /not open/)
  await sim.settled(lamp.start(new Date(Date.now() + 10_000)))
  await sim.settled(lamp.bid(2))
  await assert.rejects(sim.settled(lamp.bid(2)), /too low/)
  await sim.advance('10s')
  await assert.rejects(sim.settled(lamp.bid(3)), /not open/)
})
