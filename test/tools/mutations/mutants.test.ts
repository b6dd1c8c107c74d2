/** The generator of mutants, and the choice of a sample. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'
import { instrument, mutantsOf, SWITCH } from './mutants.ts'
import { sample } from './sample.ts'

test('changes nothing but the mutant that is switched on', () => {
  const mutants = mutantsOf(
    'f.ts',
    `const LIMIT = 2 * 3
    function f(x) {
      if (x < LIMIT) return 0
      x += Math.min(x - 1, 9)
      return x ? x : -1
    }`,
  )
  const resultWith = (active?: number): unknown =>
    runInNewContext(`${instrument(mutants).get('f.ts')}; [f(5), f(6)].join()`, {
      [SWITCH]: (mutant: number, right: unknown, wrong: unknown) => (mutant === active ? wrong : right),
    })
  assert.equal(resultWith(), '0,11')
  assert.deepEqual(Object.fromEntries(mutants.map(({ name }, index) => [name, resultWith(index)])), {
    'f: x < LIMIT -> false': '9,11',
    'f: x < LIMIT -> inverted': '9,0',
    'f: x < LIMIT -> <=': '0,0',
    'f: x += Math.min(x - 1, 9) -> removed': '0,6',
    'f: Math.min -> Math.max': '0,15',
    'f: x - 1 -> +': '0,13',
    'f: x -> false': '0,-1',
    'f: x -> true': '0,11',
  })
})

test('keeps a sample through an edit elsewhere, and draws another one for another seed', () => {
  const calls = Array.from({ length: 500 }, (_, index) => `call(${index})`)
  const drawn = (lines: string[], seed: number) =>
    sample(mutantsOf('f.ts', `function f() { ${lines.join('\n')} }`), seed, 20).map(({ name }) => name)
  const first = drawn(calls, 1)
  const inCommon = (names: string[]) => names.filter((name) => first.includes(name)).length
  assert.equal(first.length, 20)
  assert.ok(inCommon(drawn(['added()', ...calls], 1)) >= 19)
  assert.ok(inCommon(drawn(calls, 2)) < 5)
})
