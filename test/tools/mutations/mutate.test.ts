import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { test } from 'node:test'
import { checkout } from '../../support/checkout.ts'
import { folderOf } from '../../support/local.ts'
import { changedLines } from './changes.ts'
import { mutantsOf } from './mutants.ts'
import { runMutants } from './mutate.ts'
import { nearestTests } from './nearest-tests.ts'
import { attemptsOf, type Progress } from './progress.ts'
import { readSource } from './replacement.ts'

const fixture = (name: string): string => `test/tools/mutations/fixture/${name}.ts`
const sources = [fixture('subject')]
const mutants = mutantsOf(sources[0], readSource(sources[0]))

test('finds the gaps of tests, and does not count a test that always fails', async () => {
  const tests = [{ file: fixture('weak-tests'), sources }]
  const { fates, broken } = await runMutants(mutants, tests, new AbortController().signal)
  assert.deepEqual(Object.fromEntries(mutants.map(({ name }, index) => [name, fates[index]])), {
    'isPositive: value > 0 -> inverted': 'caught',
    'isPositive: value > 0 -> >=': 'not reached',
    'double: value * 2 -> /': 'survived',
  })
  assert.match(broken.join(), /always fails/)
})

test('judges a mutant by itself if another one skips its code or fails the test together with it', async () => {
  const source = fixture('overlaps')
  const overlaps = mutantsOf(source, readSource(source))
  const tests = [{ file: fixture('overlap-tests'), sources: [source] }]
  const { fates } = await runMutants(overlaps, tests, new AbortController().signal)
  assert.deepEqual(
    overlaps.map(({ line }, index) => `${line} ${fates[index]}`),
    ['5 survived', '6 survived', '11 survived', '12 survived', '12 caught'],
  )
})

test('stops at the time limit, and reports what it has not tried', async () => {
  const files = [fixture('endless-test'), fixture('weak-tests')]
  const tests = files.map((file) => ({ file, sources }))
  const { fates, unfinished } = await runMutants(mutants, tests, AbortSignal.timeout(500))
  assert.deepEqual(new Set(fates), new Set(['undecided']))
  assert.deepEqual(unfinished, files)
})

test('calls a mutant undecided while one of its tests has not run, and continues with that test', async () => {
  const tests = [fixture('weak-tests'), fixture('exact-test')].map((file) => ({ file, sources }))
  const progress: Progress = {}
  await runMutants(mutants, tests.slice(0, 1), new AbortController().signal, progress)
  const stopped = await runMutants(mutants, tests, AbortSignal.abort(), progress)
  assert.deepEqual(stopped.fates, ['caught', 'undecided', 'undecided'])
  assert.deepEqual(stopped.unfinished, [fixture('exact-test')])

  const stored = JSON.parse(JSON.stringify(progress))
  const continued = await runMutants(mutants, tests, new AbortController().signal, stored)
  assert.deepEqual(continued.fates, ['caught', 'not reached', 'caught'])
  assert.deepEqual(continued.broken, [], 'the file with the failing test has not run again')
})

for (const edited of ['source.ts', 'test.ts'])
  test(`forgets that a mutant was caught after an edit of its ${edited}`, (t) => {
    const folder = folderOf(t)
    const [source, file] = ['source.ts', 'test.ts'].map((name) => {
      writeFileSync(join(folder, name), '')
      return relative(checkout, join(folder, name))
    })
    const progress: Progress = {}
    const attempt = () => attemptsOf(progress, [file], [{ ...mutants[0], source }])[0][0]
    attempt().caught = 'caught'
    assert.equal(attempt().caught, 'caught')
    writeFileSync(join(folder, edited), 'edited')
    assert.equal(attempt().caught, undefined)
  })

test('finds committed, uncommitted and untracked lines, but no moved or deleted ones', (t) => {
  const cwd = folderOf(t)
  const settings = ['user.name=test', 'user.email=test@example.com', 'commit.gpgsign=false']
  const git = (...args: string[]) =>
    execFileSync('git', [...settings.flatMap((one) => ['-c', one]), ...args], { cwd, stdio: 'pipe' })
  const write = (file: string, letters: string) =>
    writeFileSync(join(cwd, file), letters.replace(/./g, '$&\n'))
  git('init')
  write('edited.ts', 'abcde')
  write('old.ts', 'xyz')
  git('add', '.')
  git('commit', '-m', 'first')
  git('mv', 'old.ts', 'moved.ts')
  write('edited.ts', 'Abde')
  git('commit', '-am', 'second')
  write('edited.ts', 'Abdefg')
  write('new.ts', 'mn')
  assert.deepEqual(Object.fromEntries(changedLines(cwd, 'HEAD~')), {
    'edited.ts': [1, 5, 6],
    'new.ts': [1, 2],
  })
})

test('orders the related tests by their distance from the source', () => {
  const related = [
    'test/unit/links/sending/peer.queues.test.ts',
    'test/simulator/links/changed.test.ts',
    'test/unit/links/sending/lane.test.ts',
    'test/unit/links/links.test.ts',
    'test/simulator/links/turns.test.ts',
    'test/simulator/links/cycles.long.test.ts',
  ]
  const all = [...related, 'test/unit/wire/peer.test.ts', 'test/simulator/gossip/seeds.test.ts'].sort()
  const tests = nearestTests(['src/links/sending/peer.ts'], all, new Set([related[1]]))
  assert.deepEqual(
    tests.map(({ file }) => file),
    related,
  )
})
