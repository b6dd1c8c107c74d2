/** `--set` and `--compare`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readExperiment } from '../../../support/report/configurations.ts'

test('reads numbers, words and JSON with commas', () => {
  const set = 'suspicionMult=2,profile=wan,tags={"a":"1","b":"서울"},tcpFallbackExcept=["x","y"],buddy=false'
  assert.deepEqual(readExperiment({ set }).configurations[0].options, {
    suspicionMult: 2,
    profile: 'wan',
    tags: { a: '1', b: '서울' },
    tcpFallbackExcept: ['x', 'y'],
    buddy: false,
  })
})

test('applies --compare on top of --set', () => {
  const { configurations } = readExperiment({
    set: 'gossipNodes=4,suspicionMult=6',
    compare: 'suspicionMult=2',
  })
  assert.deepEqual(
    configurations.map(({ options }) => options),
    [
      { gossipNodes: 4, suspicionMult: 6 },
      { gossipNodes: 4, suspicionMult: 2 },
    ],
  )
})

for (const [flags, reason] of [
  [{ set: 'suspicionMul=2' }, /did you mean suspicionMult/],
  [{ compare: 'suspicionMult=two' }, /suspicionMult/],
  [{ set: 'probeTimeout=800', compare: 'probeInterval=700' }, /below probeInterval/],
  [{ set: 'buddy' }, /NAME=VALUE, not buddy/],
  [{ set: 'loss=2%' }, /no such option/],
  [{ set: 'bind=127.0.0.2' }, /chooses the option bind itself/],
  [{ compare: `encryptionKeys=["${Buffer.alloc(32).toString('base64')}"]` }, /would show your keys/],
] as const)
  test(`rejects ${JSON.stringify(flags)}`, () => assert.throws(() => readExperiment(flags), reason))
