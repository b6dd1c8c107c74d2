import assert from 'node:assert/strict'
import { test } from 'node:test'
import { tablesOf } from '../../../bench/wide/table.ts'
import { markdownTable } from '../../support/report/terminal.ts'

function measured(name: string, times: Record<string, number[]>) {
  const systems = Object.entries(times).map(([label, all]) => ({
    label,
    samples: all.map((cpu) => ({ cpu, elapsed: label === 'Folkmoot' ? 2 * cpu : cpu })),
  }))
  return { name, systems }
}

test('compares each row with its cheapest alternative and with the previous build, worst first', () => {
  const [rows, counts] = tablesOf([
    measured('fast', { Folkmoot: [1, 2, 9], previous: [2, 4, 18], NATS: [9, 9, 9], Redis: [2, 4, 3] }),
    measured('new', { Folkmoot: [6], HTTPS: [2] }),
    measured('alone', { Folkmoot: [5], previous: [5] }),
  ])
  assert.deepEqual(markdownTable(rows).split('\n').slice(2, 7), [
    '| operation | CPU ratio | Folkmoot, µs | cheapest alternative | its µs | ratio of elapsed time | CPU ratio of previous | Folkmoot / previous |',
    '| --- | ---: | ---: | --- | ---: | ---: | ---: | ---: |',
    '| new | 3 | 6 | HTTPS | 2 | 6 |  |  |',
    '| fast | 0.5 | 2 | Redis | 3 | 1 | 1 | 0.5 |',
    '| alone |  | 5 |  |  |  |  | 1 |',
  ])
  assert.deepEqual(counts.rows, [
    { build: 'Folkmoot', 'rows with a ratio': 2, 'above 1': 1, 'at most 0.5': 1 },
    { build: 'previous', 'rows with a ratio': 1, 'above 1': 0, 'at most 0.5': 0 },
  ])
})
