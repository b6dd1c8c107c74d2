/** The migrations of the guides, as their own text, through a deploy and a rollback in virtual time. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { type ObjectsOptions, objects } from 'folkmoot/objects'
import { memoryStorage, simulate } from 'folkmoot/simulator'
import ts from 'typescript'
import { blockWith } from './pages.ts'

/** Returns a function that restarts the only process with a release. The code of a release defines `name`. */
async function serviceOf(t: TestContext, name: string) {
  const storage = memoryStorage()
  const stored = (cluster: Cluster, kind: string, options: ObjectsOptions) =>
    objects(cluster, kind, { ...options, storage })
  const sim = await simulate({ nodes: 1 })
  t.after(() => sim.end())
  const [node] = sim.nodes
  return async (release: string) => {
    node.kill()
    await node.restart()
    const code = ts.transpile(release.replace(/^import.*/gm, ''), { target: ts.ScriptTarget.ES2022 })
    const kind = new Function('objects', 'cluster', `${code}; return ${name}`)(stored, node.cluster)
    return (key: string, method: string, argument: unknown) => sim.settled(kind.get(key)[method](argument))
  }
}

const isNewer = (error: unknown) =>
  Object(error).cause.code === 'ERR_OBJECT_NEWER' && !Object(error).mayHaveRun

test('converts euros to cents once, and a rollback harms no key', async (t) => {
  const FORMER = `const purses = objects(cluster, 'purses', {
    initial: { euros: 0 },
    methods: { add: (purse, euros) => (purse.euros += euros) },
  })`
  const CURRENT = blockWith('docs/guide/objects.md', "'purses'")
  const deploy = await serviceOf(t, 'purses')
  let call = await deploy(FORMER)
  for (const key of ['민지', 'ada']) await call(key, 'add', 19.99)

  call = await deploy(CURRENT)
  assert.equal(await call('민지', 'add', 1), 20.99)

  call = await deploy(FORMER)
  await assert.rejects(call('민지', 'add', 1), isNewer)
  assert.equal(await call('ada', 'add', 0), 19.99)

  call = await deploy(CURRENT)
  assert.deepEqual([await call('민지', 'add', 0), await call('ada', 'add', 0)], [20.99, 19.99])
})

test('converts the result of keep before open gets it', async (t) => {
  const FORMER = `const notes = objects(cluster, 'notes', {
    open: ({ state }) => state ?? { text: '' },
    methods: { write: (note, text) => (note.text = text) },
    keep: (note) => note,
  })`
  const CURRENT = blockWith('docs/guide/object-resources.md', "'notes'")
  const deploy = await serviceOf(t, 'notes')
  let call = await deploy(FORMER)
  await call('회의록', 'write', '하나\n둘')

  call = await deploy(CURRENT)
  assert.deepEqual([await call('회의록', 'append', '셋'), await call('new', 'append', 'one')], [3, 1])

  call = await deploy(FORMER)
  await assert.rejects(call('회의록', 'write', ''), isNewer)
})
