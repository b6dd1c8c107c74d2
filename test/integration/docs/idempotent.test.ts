/** The idempotent method of docs/guide/objects.md, as its own text in virtual time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { type ObjectStorage, type ObjectsOptions, objects } from 'folkmoot/objects'
import { memoryStorage, simulate } from 'folkmoot/simulator'
import ts from 'typescript'
import { blockWith } from './pages.ts'

const KEYS = Array.from({ length: 30 }, (_, i) => `손님${i}`)

test('a repeated add does not bring back an item that another caller has removed', async (t) => {
  const block = blockWith('docs/guide/objects.md', "'wishlists'").replace(/^(import|await).*/gm, '')
  const code = ts.transpile(block, { target: ts.ScriptTarget.ES2022 })
  const rows = memoryStorage()
  let onWritten = (): void => undefined
  const storage: ObjectStorage = {
    read: (...args) => rows.read(...args),
    due: (...args) => rows.due(...args),
    write: (...args) => rows.write(...args).finally(() => onWritten()),
  }
  const define = (cluster: Cluster, kind: string, options: ObjectsOptions) =>
    objects(cluster, kind, { ...options, storage })
  const create = new Function('objects', 'cluster', `${code}; return wishlists`)
  const sim = await simulate({
    nodes: 2,
    options: { logger: { debug() {}, info() {}, warn() {}, error() {} } },
  })
  t.after(() => sim.end())
  const [adder, remover] = sim.nodes.map(({ cluster }) => create(define, cluster))
  await sim.advance('5s')

  // A partition loses the responses to the calls that have crossed it.
  onWritten = () => {
    onWritten = () => undefined
    sim.partition([sim.nodes[0]], [sim.nodes[1]])
  }
  const pending = new Set(KEYS)
  const adds = KEYS.map((key) =>
    adder
      .get(key)
      .add(`request of ${key}`, '녹차')
      .then(() => pending.delete(key)),
  )
  await sim.advance('500ms')
  const unanswered = [...pending]
  assert.ok(unanswered.length > 0)
  for (const key of unanswered) assert.equal(await sim.settled(remover.get(key).remove('녹차')), true)
  assert.equal(pending.size, unanswered.length)

  await sim.settled(Promise.all(adds))
  for (const key of KEYS)
    assert.deepEqual(await sim.settled(adder.get(key).list()), unanswered.includes(key) ? [] : ['녹차'], key)
})
