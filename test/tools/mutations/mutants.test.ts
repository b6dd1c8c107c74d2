import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'
import { instrument, mutantsOf, SWITCH } from './mutants.ts'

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
