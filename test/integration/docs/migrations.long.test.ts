/** The migrations of the guides, as their own text, in rolling deploys during which both releases call all keys. */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { type ObjectsOptions, objects } from 'folkmoot/objects'
import { memoryStorage, type SimulatedProcess, simulate } from 'folkmoot/simulator'
import ts from 'typescript'
import { blockWith } from './pages.ts'

const KEYS = Array.from({ length: 20 }, (_, i) => `열쇠${i}`)
const DORMANT = 'dormant'

/** Calls a key for the nth time, and checks the result. */
type Call = (stub: ReturnType<typeof Object>, nth: number) => Promise<void>

/** Starts two instances with a release. The code of a release defines `name`. */
async function startService(t: TestContext, name: string, first: string, isStored: boolean, call: Call) {
  const storage = isStored ? memoryStorage() : undefined
  const define = (cluster: Cluster, kind: string, options: ObjectsOptions) =>
    objects(cluster, kind, { ...options, storage })
  const kinds = new Map<Cluster, ReturnType<typeof Object>>()
  let release = first
  function program(cluster: Cluster): void {
    const code = ts.transpile(release.replace(/^import.*/gm, ''), { target: ts.ScriptTarget.ES2022 })
    kinds.set(cluster, new Function('objects', 'cluster', `${code}; return ${name}`)(define, cluster))
  }
  const logger = { debug() {}, info() {}, warn() {}, error() {} }
  const sim = await simulate({ nodes: 2, program, options: { logger } })
  t.after(() => sim.end())
  const running = [...sim.nodes]
  const counts = new Map<string, number>()

  async function callKeys(keys: string[], { cluster }: SimulatedProcess = running[0]): Promise<void> {
    const calls = keys.map(async (key) => {
      const nth = (counts.get(key) ?? 0) + 1
      await call(kinds.get(cluster).get(key), nth)
      counts.set(key, nth)
    })
    await sim.settled(Promise.all(calls))
  }

  async function deploy(next: string, keys = KEYS): Promise<void> {
    release = next
    for (const old of [...running]) {
      running.push(...(await sim.start(1)))
      await sim.advance('2s')
      for (const node of running) await callKeys(keys, node)
      running.shift()
      const drained = old.cluster.drain().finally(() => old.cluster.shutdown())
      for (const node of running) await callKeys(keys, node)
      assert.equal((await sim.settled(drained)).how, 'done')
      old.kill()
    }
  }

  await callKeys([...KEYS, DORMANT])
  return { callKeys, deploy }
}

const isNewer = (error: unknown) =>
  Object(error).cause.code === 'ERR_OBJECT_NEWER' && !Object(error).mayHaveRun

const IN_EUROS = `const purses = objects(cluster, 'purses', {
  initial: { owner: '', euros: 0 },
  methods: { add: (purse, euros) => (purse.euros += euros) },
})`
const IN_CENTS = blockWith('docs/guide/objects.md', "initial: { owner: '', cents: 0 }")
const IN_EUROS_AGAIN = blockWith('docs/guide/objects.md', "id: 'euros again'")
const addEuros: Call = async (purse, nth) => assert.equal(await purse.add(1.25), nth * 1.25)

const AS_TEXT = `const notes = objects(cluster, 'notes', {
  open: ({ state }) => state ?? { text: '' },
  methods: { append: (note, line) => (note.text += note.text ? '\\n' + line : line).split('\\n').length },
  keep: (note) => note,
})`
const AS_LINES = blockWith('docs/guide/object-resources.md', "'notes'")
const appendLine: Call = async (note, nth) => assert.equal(await note.append('한 줄'), nth)

for (const isStored of [false, true])
  describe(isStored ? 'stored' : 'in memory', () => {
    test('converts euros to cents, and back by the inverse, without a failed or wrong call', async (t) => {
      const { callKeys, deploy } = await startService(t, 'purses', IN_EUROS, isStored, addEuros)
      await deploy(IN_CENTS)
      await deploy(IN_EUROS_AGAIN)
      await callKeys([...KEYS, DORMANT, 'new'])
    })

    test('fails only the converted keys after a plain rollback, until the migration is back', async (t) => {
      const { callKeys, deploy } = await startService(t, 'purses', IN_EUROS, isStored, addEuros)
      await deploy(IN_CENTS)
      // A stored key is converted only by a call, and the draining instance may have taken its last one.
      await callKeys(KEYS)
      await deploy(IN_EUROS, [])
      for (const key of KEYS) await assert.rejects(callKeys([key]), isNewer)
      await callKeys([DORMANT])
      await deploy(IN_CENTS, [])
      await callKeys([...KEYS, DORMANT])
    })

    test('converts the result of keep without a failed or wrong call', async (t) => {
      const { callKeys, deploy } = await startService(t, 'notes', AS_TEXT, isStored, appendLine)
      await deploy(AS_LINES)
      await callKeys([...KEYS, DORMANT, 'new'])
    })
  })
