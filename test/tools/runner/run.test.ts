import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { before, type TestContext, test } from 'node:test'
import { promisify } from 'node:util'
import { modulePath } from '../../support/checkout.ts'
import { folderOf } from '../../support/local.ts'
import { batchesOf, runBatch } from './batch.ts'
import { readResults } from './results.ts'
import { STAGES, selectFiles } from './stages.ts'

before(() => {
  // With this variable, `run()` refuses to start files inside a test.
  delete process.env.NODE_TEST_CONTEXT
  delete process.env.NODE_OPTIONS
})

const FILES = [
  'integration/links/a.long.test.ts',
  'integration/links/b.test.ts',
  'smoke/agent/c.test.ts',
  'unit/links/d.long.test.ts',
  'simulator/links/e.test.ts',
  'unit/links/f.topic.test.ts',
]

async function runBodies(t: TestContext, bodies: Record<string, string>, usesBundle = false) {
  const folder = folderOf(t)
  const modules = new Map(Object.keys(bodies).map((name) => [name, join(folder, `${name}.cjs`)]))
  for (const [name, path] of modules)
    writeFileSync(path, `require('node:test')('${name}', () => { ${bodies[name]} })`)
  const { result } = await runBatch(
    { name: 'batch', modules, usesBundle },
    { timeoutMs: 120_000, hasOwnNetwork: false, outdated: new Map() },
  )
  return result
}

test('selects a stage by the folder and the suffix', () => {
  assert.deepEqual(selectFiles(FILES, ['quick'], []), [FILES[2], FILES[5]])
  assert.deepEqual(selectFiles(FILES, ['standard'], []), [FILES[1], FILES[4]])
  assert.deepEqual(selectFiles(FILES, ['long'], []), [FILES[0], FILES[3]])
})

test('selects each file once with all stages, and a subject with its costly files', () => {
  assert.deepEqual(selectFiles(FILES, STAGES, []), FILES)
  assert.deepEqual(selectFiles(FILES, STAGES, ['links', 'links/a']), FILES.toSpliced(2, 1))
})

test('puts each file into exactly one batch, whose files all use the same build', () => {
  const files = [...FILES, ...Array.from({ length: 14 }, (_, index) => `simulator/links/${index}.test.ts`)]
  const isEven = (file: string) => /[02468]\./.test(file)
  const batches = batchesOf(new Map(files.map((file) => [file, file])), isEven)
  assert.deepEqual(batches.flatMap(({ modules }) => [...modules.keys()]).sort(), files.sort())
  for (const { modules, usesBundle } of batches)
    for (const file of modules.keys()) assert.equal(usesBundle, isEven(file), file)
})

test('runs a test of the public API on the bundle in CI, whatever its stage', async (t) => {
  const TEST_RESULTS = join(folderOf(t), 'results.jsonl')
  const files = ['smoke/cluster/events/query.', 'simulator/api.', 'unit/util/backoff']
  await promisify(execFile)(process.execPath, [modulePath('test/tools/runner/run.ts'), ...files], {
    env: { ...process.env, CI: 'true', TEST_RESULTS },
  })
  const onBundle = readResults(TEST_RESULTS).filter(({ usesBundle }) => usesBundle)
  assert.deepEqual(onBundle.flatMap(({ cpuSeconds }) => Object.keys(cpuSeconds)).sort(), [
    'simulator/api.test.ts',
    'smoke/cluster/events/query.test.ts',
  ])
})

test("charges a child's CPU time to its file, and counts only real tests", {
  skip: process.platform !== 'linux' && 'needs /proc',
}, async (t) => {
  const work = 'while (Object.values(process.cpuUsage()).reduce((a, b) => a + b) < 500_000);'
  const { cpuSeconds, passed, failures } = await runBodies(t, {
    first: '',
    parent: `require('node:child_process').execFileSync(process.execPath, ['-e', '${work}'])`,
    last: 'throw new Error()',
  })
  assert.deepEqual([passed, failures], [2, ['last']])
  assert.ok(cpuSeconds.parent > 0.45 && cpuSeconds.last < 0.45, JSON.stringify(cpuSeconds))
})

test('gives the bundle only to those of several simultaneous batches that ask for it', async (t) => {
  const check = "require('node:assert').match(process.env.NODE_OPTIONS, /--conditions=bundle/)"
  const results = await Promise.all(
    [true, false, true].map((usesBundle) => runBodies(t, { check }, usesBundle)),
  )
  assert.deepEqual(
    results.map(({ passed }) => passed),
    [1, 0, 1],
  )
})

test('collects the results of several steps, and fails the summary for a failure in any', async (t) => {
  const TEST_RESULTS = join(folderOf(t), 'results.jsonl')
  const run = (...parts: string[]) =>
    new Promise((resolve) => {
      const args = [modulePath('test/tools/runner/run.ts'), ...parts]
      execFile(process.execPath, args, { env: { ...process.env, TEST_RESULTS } }, (error) =>
        resolve(error?.code ?? 0),
      )
    })
  assert.equal(await run('unit/util/backoff'), 0)
  const [first] = readResults(TEST_RESULTS)
  writeFileSync(TEST_RESULTS, `${JSON.stringify({ ...first, failures: ['earlier'] })}\n`)
  assert.equal(await run('bench/schedule'), 0)
  assert.equal(await run('--summary'), 1)
  assert.deepEqual(
    readResults(TEST_RESULTS).map(({ name }) => name),
    ['unit/util/', 'smoke/bench/schedule.test.ts'],
  )
})
