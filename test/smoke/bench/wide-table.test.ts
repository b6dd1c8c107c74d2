import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ROWS, TRACKED_ROWS } from '../../../bench/wide/rows.ts'
import { tablesOf } from '../../../bench/wide/table.ts'
import { isWarm } from '../../../bench/wide/turns.ts'
import { markdownTable } from '../../support/report/terminal.ts'

function measured(name: string, times: Record<string, number[]>, isUnlike = false) {
  const systems = Object.entries(times).map(([label, all]) => ({
    label,
    samples: all.map((cpu) => ({ cpu, elapsed: label === 'Folkmoot' ? 2 * cpu : cpu })),
  }))
  return { name, isUnlike, systems }
}

test('compares each row with its cheapest alternative and with the previous build, worst first', () => {
  const [rows, counts] = tablesOf([
    measured('fast', { Folkmoot: [1, 2, 9], previous: [2, 4, 18], NATS: [9, 9, 9], Redis: [2, 4, 3] }),
    measured('new', { Folkmoot: [6], HTTPS: [2] }),
    measured('alone', { Folkmoot: [5], previous: [5] }),
  ])
  assert.deepEqual(markdownTable(rows).split('\n').slice(2, 7), [
    '| operation | CPU ratio | Folkmoot, µs | cheapest alternative | its µs | ratio of elapsed time | CPU ratio of previous | Folkmoot / previous | elapsed time, Folkmoot / previous |',
    '| --- | ---: | ---: | --- | ---: | ---: | ---: | ---: | ---: |',
    '| new | 3 | 6 | HTTPS | 2 | 6 |  |  |  |',
    '| fast | 0.5 | 2 | Redis | 3 | 1 | 1 | 0.5 | 1 |',
    '| alone |  | 5 |  |  |  |  | 1 | 2 |',
  ])
  assert.deepEqual(counts.rows, [
    { build: 'Folkmoot', 'rows with a ratio': 2, 'above 1': 1, 'at most 0.5': 1, 'at their goal': 1 },
    { build: 'previous', 'rows with a ratio': 1, 'above 1': 0, 'at most 0.5': 0 },
  ])
})

test('the floor is no alternative, and sets the goal only where half of the alternative is below it', () => {
  const [{ rows }, counts] = tablesOf([
    measured('near a high floor', { Folkmoot: [10], floor: [8], HTTPS: [10] }),
    measured('far from a high floor', { Folkmoot: [9], floor: [6], HTTPS: [10] }),
    measured('near a low floor', { Folkmoot: [6], floor: [5], HTTPS: [10] }),
  ])
  assert.deepEqual(
    rows.map((row) => [row['cheapest alternative'], row['CPU ratio of the floor'], row['Folkmoot / floor']]),
    [
      ['HTTPS', 0.8, 1.25],
      ['HTTPS', 0.6, 1.5],
      ['HTTPS', 0.5, 1.2],
    ],
  )
  assert.equal(counts.rows[0]['at their goal'], 1)
})

test('does not count unlike rows, and lists the rows of both kinds that are worse than before', () => {
  const [alike, counts, unlike, worse] = tablesOf([
    measured('request', { Folkmoot: [3], previous: [2], HTTPS: [9] }),
    measured('event', { Folkmoot: [40], previous: [40], Redis: [1] }, true),
    measured('command', { Folkmoot: [20], previous: [10], 'Serf-agent': [1] }, true),
  ])
  assert.deepEqual(
    [alike, unlike, worse].map(({ rows }) => rows.map(({ operation }) => operation)),
    [['request'], ['command', 'event'], ['request', 'command']],
  )
  assert.equal(counts.rows[0]['above 1'], 0)
})

test('a system is warm when each of its working processes is, whatever their sum', () => {
  assert.equal(isWarm([3_000, 1_400, 1_400], true), false)
  assert.equal(isWarm([3_000, 1_500, 1_500], true), true)
  assert.equal(isWarm([1_500, 20], true), true)
  assert.equal(isWarm([600, 500], false), true)
})

test('each tracked row of the warm processes exists once, with its alternative', () => {
  for (const [name, peer] of TRACKED_ROWS) {
    if (peer === 'node') continue
    const found = ROWS.filter((row) => row.name === name && row.peers.includes(peer))
    assert.equal(found.length, 1, name)
  }
})
