/** Each rule finds its harm in the history of a right run that has been tampered with. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Case } from './cases.ts'
import { DOUBLED, REORDERED, REVIVED, SILENT, STUCK } from './feature.ts'
import type { Line } from './history.ts'
import { loadLibrary } from './library.ts'
import { simulateCase, simulatedFeatures } from './simulated.ts'
import { judge, tableOf, violationsOf } from './verdict.ts'

const PLAYED: Case = { fault: 'cut', seconds: 10, incident: 'alone', seed: 1 }

const library = await loadLibrary()
const features = simulatedFeatures(library)
const lines: Line[] = []
const rows = await simulateCase(library, PLAYED, lines)

/** Gets the lines of one feature and one type, and returns those that take their place. */
type Tamper = (lines: Line[]) => Line[]

const drop: Tamper = () => []
const double: Tamper = (some) => some.flatMap((line) => [line, line])
const reverse: Tamper = (some) =>
  some.map((line, i) => {
    const own = some.filter(({ process }) => process === line.process)
    return { ...own[own.length - 1 - own.indexOf(some[i])], at: line.at }
  })
const change =
  (fields: object): Tamper =>
  (some) =>
    some.map((line) => Object.assign({ ...line }, { fact: { ...line.fact, ...fields } }))

const TAMPERINGS: readonly (readonly [feature: string, type: string, tamper: Tamper, harm: string])[] = [
  ['member lists', 'list', change({ members: [] }), SILENT],
  ['member lists', 'alive', reverse, REORDERED],
  ['user events', 'delivered', drop, SILENT],
  ['user events', 'delivered', double, DOUBLED],
  ['user events', 'delivered', reverse, REORDERED],
  ['queries', 'result', change({ silent: [] }), SILENT],
  ['queries', 'handled', double, DOUBLED],
  ['requests', 'handle', drop, SILENT],
  ['requests', 'handle', double, DOUBLED],
  ['requests', 'handle', reverse, REORDERED],
  ['jobs', 'response', change({ mayHaveRun: false }), DOUBLED],
  ['published messages', 'messages-lost', drop, SILENT],
  ['published messages', 'handle', double, DOUBLED],
  ['published messages', 'handle', reverse, REORDERED],
  ['presence', 'list', change({ ids: [] }), SILENT],
  ['presence', 'added', double, DOUBLED],
  ['presence', 'list', change({ ids: [0] }), REVIVED],
  ['objects in memory', 'reply', change({ outcome: [] }), SILENT],
  ['objects in memory', 'ran', double, DOUBLED],
  ['objects in memory', 'reply', change({ outcome: [0] }), REVIVED],
  ['stored objects', 'watched', reverse, REORDERED],
  ['stored alarms', 'done', change({ ids: [] }), SILENT],
  ['Socket.IO', 'read', drop, SILENT],
  ['Socket.IO', 'read', double, DOUBLED],
  ['Socket.IO', 'read', reverse, REORDERED],
  ['Socket.IO', 'rooms', change({ rounds: Array.from({ length: 30 }, (_, round) => round) }), REVIVED],
]

function judgeTampered(feature: string | undefined, type: string, tamper: Tamper) {
  const isChosen = (line: Line) => line.feature === feature && Object(line.fact).type === type
  const tampered = [...lines.filter((line) => !isChosen(line)), ...tamper(lines.filter(isChosen))]
  return judge(
    PLAYED,
    features,
    tampered.sort((a, b) => a.at - b.at),
  )
}

test('finds no harm in the run itself', () => {
  assert.deepEqual(violationsOf(rows), [])
})

for (const [feature, type, tamper, harm] of TAMPERINGS)
  test(`${feature}: finds "${harm}" after a change to the lines "${type}"`, () => {
    const violations = violationsOf(judgeTampered(feature, type, tamper))
    assert.match(violations.join('\n'), new RegExp(`: ${feature}: \\d+ ${harm} `))
  })

for (const [name, tamper] of Object.entries({
  'never settle': drop,
  'keep failing': change({ error: 'no' }),
}))
  test(`finds that the calls of each feature ${name}`, () => {
    const after = (some: Line[]) => [
      ...some.slice(0, some.length / 2),
      ...tamper(some.slice(some.length / 2)),
    ]
    for (const { feature, findings } of judgeTampered(undefined, 'settled', after))
      assert.ok(
        findings.some(([what]) => what === STUCK),
        feature,
      )
  })

test('only counts the harm to objects in memory beyond 15 s', () => {
  const tampered = lines.flatMap((line) => (Object(line.fact).type === 'ran' ? [line, line] : [line]))
  const longer = judge({ ...PLAYED, seconds: 45 }, features, tampered)
  assert.match(violationsOf(longer).join('\n'), /^[^\n]*stored objects[^\n]*$/)
  assert.match(
    tableOf([...rows, ...longer]),
    /^\| objects in memory .*\| 0 \/ \d+ +\| 0 +\| 0 +\| 0 +\|[^|]*\|$/m,
  )
})
