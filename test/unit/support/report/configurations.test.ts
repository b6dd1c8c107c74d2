/** `--set` and `--compare`. */
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { checkout } from '../../../support/checkout.ts'
import { folderOf } from '../../../support/local.ts'
import { changesIn } from '../../../support/report/changes.ts'
import { readExperiment } from '../../../support/report/configurations.ts'
import { emptyReport, writeReport } from '../../../support/report/files.ts'

const optionsOf = (...set: string[]) => readExperiment({ set }).configurations[0].options

test('reads numbers, words and JSON with commas', () => {
  const set = 'suspicionMult=2,profile=wan,tags={"a":"1","b":"서울"},tcpFallbackExcept=["x","y"],buddy=false'
  assert.deepEqual(readExperiment({ set: [set] }).configurations[0].options, {
    suspicionMult: 2,
    profile: 'wan',
    tags: { a: '1', b: '서울' },
    tcpFallbackExcept: ['x', 'y'],
    buddy: false,
  })
})

test('applies --compare on top of --set', () => {
  const { configurations } = readExperiment({
    set: ['gossipNodes=4,suspicionMult=6'],
    compare: ['suspicionMult=2'],
  })
  assert.deepEqual(
    configurations.map(({ options }) => options),
    [
      { gossipNodes: 4, suspicionMult: 6 },
      { gossipNodes: 4, suspicionMult: 2 },
    ],
  )
})

test('adds up repeated flags, and takes the later of two values', () => {
  const { configurations } = readExperiment({
    set: ['suspicionMult=12, gossipNodes = 2', 'gossipNodes=4'],
    compare: ['buddy=false', 'probeInterval = 2s'],
  })
  const options = { suspicionMult: 12, gossipNodes: 4 }
  const changes = 'buddy=false,probeInterval=2s'
  assert.deepEqual(configurations, [
    { label: 'Folkmoot', changes: 'suspicionMult=12,gossipNodes=4', options },
    { label: `with ${changes}`, changes, options: { ...options, buddy: false, probeInterval: 2_000 } },
  ])
})

for (const set of [
  'label=파랑, probeInterval=2000',
  ' label = 파랑 , probeInterval = 2000 ,',
  'label=파랑 probeInterval=2s',
  'label="파랑",probeInterval="2000ms"',
  'label=파랑,probeInterval=2 s',
])
  test(`reads ${set}`, () => assert.deepEqual(optionsOf(set), { label: '파랑', probeInterval: 2_000 }))

test('keeps what looks like another change inside JSON', () => {
  const tags = { a: 'x, buddy=false', b: '"] y=1' }
  const set = `tags=${JSON.stringify(tags, null, 1)}, label="a,b c=d"`
  assert.deepEqual(optionsOf(set), { tags, label: 'a,b c=d' })
})

test('takes a duration for exactly the options that the manual gives in milliseconds', () => {
  const manual = readFileSync(join(checkout, 'docs', 'api', 'options.md'), 'utf8')
  const numbers = [...manual.matchAll(/^\| `(\w+)` \| [\d,]+ to [\d,]+ \| [\d,]+( ms)?/gm)]
  assert.ok(numbers.length > 40)
  for (const [, name, unit] of numbers)
    assert.equal(changesIn([`${name}=1m30s`])[0].value, unit === undefined ? '1m30s' : 90_000, name)
  assert.deepEqual(optionsOf('label=2s'), { label: '2s' })
})

test('finds a saved run by its folder, its page or its data, also beside changes', (t) => {
  const folder = join(folderOf(t), 'members=12')
  mkdirSync(folder)
  assert.throws(() => readExperiment({ compare: [folder] }), /report.json, which does not exist/)
  const report = emptyReport('full')
  const page = writeReport(report, { title: '', introduction: '' }, folder)
  for (const path of [folder, page, join(folder, 'report.json')]) {
    const { saved, configurations } = readExperiment({ compare: [path, 'buddy=false'] })
    assert.deepEqual(saved, report)
    assert.deepEqual(configurations[1].options, { buddy: false })
  }
})

for (const [flags, reason] of [
  [{ set: 'label=blue;buddy=false' }, /label is neither JSON nor one word/],
  [{ set: 'label=[blue,buddy=false' }, /label is neither JSON nor one word/],
  [{ set: 'tags={a:1}' }, /tags is neither JSON nor one word/],
  [{ set: 'label=blue,buddy' }, /NAME=VALUE, not buddy/],
  [{ compare: 'probe-interval = 2000' }, /did you mean probeInterval/],
  [{ set: 'probeInterval=2sec' }, /probeInterval takes milliseconds, or a duration/],
  [{ set: 'messagingMemoryLimit=256m' }, /a number of bytes/],
  [{ compare: 'no-such-run' }, /no-such-run is neither/],
  [{ compare: ['one', 'two'] }, /one saved run, not one and two/],
  [{ set: 'suspicionMul=2' }, /did you mean suspicionMult/],
  [{ compare: 'suspicionMult=two' }, /suspicionMult/],
  [{ set: 'probeTimeout=800', compare: 'probeInterval=700' }, /below probeInterval/],
  [{ set: 'buddy' }, /NAME=VALUE, not buddy/],
  [{ set: 'loss=2%' }, /no such option/],
  [{ set: 'bind=127.0.0.2' }, /chooses the option bind itself/],
  [{ compare: `encryptionKeys=["${Buffer.alloc(32).toString('base64')}"]` }, /would show your keys/],
] as const)
  test(`rejects ${JSON.stringify(flags)}`, () => {
    const lists = Object.fromEntries(Object.entries(flags).map(([flag, texts]) => [flag, [texts].flat()]))
    assert.throws(() => readExperiment(lists), reason)
  })
