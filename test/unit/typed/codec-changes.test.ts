import assert from 'node:assert/strict'
import { test } from 'node:test'
import { codecChange } from '../../../src/typed/codec-changes.ts'

test('finds the path of the first change in each kind of container', () => {
  const cases: [unknown, unknown, string | undefined][] = [
    [{ data: Buffer.from([1, 2]) }, { data: Uint8Array.of(0, 1, 2).subarray(1) }, undefined],
    [{ data: Uint8Array.of(1, 2) }, { data: Uint8Array.of(1, 3) }, 'data.1'],
    [Uint8Array.of(1), Uint8Array.of(1, 0), '1'],
    [Float64Array.of(-0, Number.NaN), Float64Array.of(0, Number.NaN), undefined],
    [[1, [2, undefined]], [1, [2, null]], '1.1'],
    [Object.assign([1], { note: 'x' }), [1], 'note'],
    [{ a: 1, b: 2, c: undefined }, { b: 2, a: 1 }, undefined],
    [{ a: 1 }, { a: 1, constructor: 2 }, 'constructor'],
    [{ toString: undefined }, {}, undefined],
    [new Map([['a', 1]]), new Map([['a', 2]]), '0.1'],
    [new Set([1]), new Set([1, 2]), '1'],
    [new Date(1), new Date(2), 'value'],
    [/a/g, /a/, 'value'],
  ]
  for (const [before, after, path] of cases) assert.equal(codecChange(before, after)?.path.join('.'), path)
})

test('compares a mebibyte of bytes in less CPU time than ten passes over it take', () => {
  const [before, after] = [0, 1].map(() => new Uint8Array(2 ** 20).fill(7))
  const cpuOf = (run: () => void) => {
    const start = process.cpuUsage()
    run()
    const { user, system } = process.cpuUsage(start)
    return user + system
  }
  const passes = cpuOf(() => {
    for (let pass = 0; pass < 10; pass++) assert.ok(before.every((byte, index) => byte === after[index]))
  })
  assert.ok(cpuOf(() => assert.equal(codecChange({ data: before }, { data: after }), undefined)) < passes)
})
