import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { before, type TestContext, test } from 'node:test'
import { modulePath } from '../../support/checkout.ts'
import { folderOf } from '../../support/local.ts'
import { batchesOf, runBatch } from './batch.ts'
import { readResults } from './results.ts'
import { selectFiles } from './stages.ts'

before(() => {
  // With this variable, `run()` refuses to start files inside a test.
  delete process.env.NODE_TEST_CONTEXT
  delete process.env.NODE_OPTIONS
})

const FILES = [
  'integration/links/a.extended.test.ts',
  'integration/links/b.full.test.ts',
  'integration/links/c.test.ts',
  'integration/agent/d.quick.test.ts',
  'unit/links/e.topic.test.ts',
]

async function runBodies(t: TestContext, bodies: Record<string, string>, usesBundle = false) {
  const folder = folderOf(t)
  const modules = new Map(Object.keys(bodies).map((name) => [name, join(folder, `${name}.cjs`)]))
  for (const [name, path] of modules)
    writeFileSync(path, `require('node:test')('${name}', () => { ${bodies[name]} })`)
  const { result } = await runBatch(
    { name: 'batch', modules },
    { timeoutMs: 120_000, usesBundle, hasOwnNetwork: false, outdated: new Map() },
  )
  return result
}

test('selects a stage by the suffix, and a subject with its costly files', () => {
  assert.deepEqual(selectFiles(FILES, ['quick'], []), FILES.slice(3))
  assert.deepEqual(selectFiles(FILES, ['standard', 'full'], []), FILES.slice(1, 3))
  assert.deepEqual(selectFiles(FILES, [], ['links']), [FILES[1], FILES[2], FILES[4]])
  assert.deepEqual(selectFiles(FILES, [], ['links/a']), [FILES[0]])
})

test('runs the stage long with its subject, but not with the stage full', () => {
  const files = [...FILES, 'integration/links/f.long.test.ts']
  assert.deepEqual(selectFiles(files, ['full'], []), [files[1]])
  assert.deepEqual(selectFiles(files, [], ['links']), [files[5], files[1], files[2], files[4]])
})

test('keeps the files of the extended run out of the stages of a release run', () => {
  const files = [...FILES, 'package/links.release.test.ts']
  assert.deepEqual(selectFiles(files, ['release'], []), [files[5]])
  assert.deepEqual(selectFiles(files, ['extended'], []), [files[0]])
  assert.deepEqual(selectFiles(files, [], ['links']), selectFiles(FILES, [], ['links']))
})

test('puts each file into exactly one batch', () => {
  const files = [...FILES, ...Array.from({ length: 14 }, (_, index) => `simulator/links/${index}.test.ts`)]
  assert.deepEqual(
    batchesOf(files).flatMap(({ modules }) => [...modules.keys()]),
    files,
  )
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
    ['unit/util/', 'integration/bench/schedule.quick.test.ts'],
  )
})
