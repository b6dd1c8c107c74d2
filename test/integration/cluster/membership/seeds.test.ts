/**
 * The option `seeds` over real sockets: refused joins, and lists in different forms. Its timing is
 * tested in simulator/gossip/membership/seeds.test.ts.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { Cluster, type ClusterOptions, typed } from 'folkmoot'
import { z } from 'zod'
import { eventually } from '../../../support/eventually.ts'
import { addressOf } from '../../../support/local.ts'
import { startMember } from '../../../support/members.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { textOf } from '../../../support/text.ts'

const KEYS = ['AAECAwQFBgcICQoLDA0ODw==', 'Dw4NDAsKCQgHBgUEAwIBAA==']

const member = (t: TestContext, options: ClusterOptions = {}) =>
  startMember(t, { bind: `${freshIp()}:0`, ...options })

/** A logger that keeps its warnings. */
function warned() {
  const warnings: string[] = []
  const quiet = () => undefined
  return {
    warnings,
    logger: { debug: quiet, info: quiet, warn: (line: string) => warnings.push(line), error: quiet },
  }
}

for (const { title, ours, theirs, reason, line } of [
  {
    title: 'another key',
    ours: { nodeName: 'two', encryptionKeys: [KEYS[0]] },
    theirs: { nodeName: 'one', encryptionKeys: [KEYS[1]] },
    reason: 'key',
    line: /the join was refused \(probably the keys differ, or only one side has one\): 127[\d.:]+ \((?!127)/,
  },
  {
    title: 'another label',
    ours: { nodeName: 'two', label: 'blue' },
    theirs: { nodeName: 'one', label: 'red' },
    reason: 'label',
    line: /the join was refused \(probably a different label, or too busy\)/,
  },
]) {
  test(`reports once that the join was refused for ${title}`, async (t) => {
    const one = await member(t, theirs)
    const { warnings, logger } = warned()
    // Without a seed that is down, `create()` would reject.
    const seeds = [addressOf(one), `${freshIp()}:7946`]
    const two = await member(t, { ...ours, seeds, rejoin: { minInterval: 50 }, logger })
    const [refusal] = await once(two, 'join-refused')
    assert.equal(refusal.reason, reason)
    assert.equal(refusal.outcomes[0].seed, addressOf(one))
    const refusals = () => warnings.filter((warning) => line.test(warning))
    await eventually('it is logged', () => refusals().length === 1)
    let more = 0
    two.on('join-refused', () => more++)
    await eventually('it is tried again', async () => (await two.stats()).gossip['folkmoot.rejoin.tries'] > 2)
    assert.deepEqual([more, refusals().length], [0, 1])
  })
}

test('rejects for a name that is taken, also without a vote', async (t) => {
  const one = await member(t, { nodeName: 'one' })
  const options = { nodeName: 'one', nameConflictResolution: false, seeds: [addressOf(one)] }
  await assert.rejects(member(t, { ...options, logger: warned().logger }), {
    reason: 'name',
    message: /the join was refused \(the name is taken\): our name "one" is taken by the member at/,
  })
})

// Lists in environment variables often look like this.
test('accepts a list that is empty or has blanks', async (t) => {
  const first = await member(t, { nodeName: 'first', seeds: ''.split(',') })
  assert.equal(first.connection, 'isolated')
  const seeds = `${freshIp()}:7946, ${addressOf(first)} ,`.split(',')
  const second = await member(t, { nodeName: 'second', seeds })
  const members = await second.waitFor({ status: 'alive' }, 2)
  assert.deepEqual(
    members.map(({ name }) => name),
    ['first', 'second'],
  )
})

test('asks a function for seeds at the start and while alone', async (t) => {
  const first = await member(t, { nodeName: 'first' })
  let list: string[] = []
  let calls = 0
  const discover = async () => {
    calls++
    if (calls === 2) throw new Error('the list is away')
    return list
  }
  const { warnings, logger } = warned()
  const second = await member(t, {
    nodeName: 'second',
    seeds: [discover],
    rejoin: { minInterval: 20 },
    logger,
  })
  await eventually('it is called again', () => calls > 2)
  assert.ok(warnings.includes('seeds: discover(): the list is away'), warnings.join('; '))
  list = [addressOf(first)]
  await second.waitFor({ status: 'alive' }, 2)

  const third = await member(t, { nodeName: 'third' })
  await assert.rejects(third.join([() => []]), {
    code: 'ERR_JOIN_FAILED',
    message: 'no member was reached: a function (it names no address)',
  })
  const { reached } = await third.join([() => list, discover])
  assert.equal(reached, 1)
})

test('joins two halves of a cluster through a function', async (t) => {
  const [one, two] = [await member(t, { nodeName: 'one' }), await member(t, { nodeName: 'two' })]
  const list = [addressOf(two)]
  const rejoin = { minInterval: 20, maxInterval: 100 }
  const three = await member(t, { nodeName: 'three', seeds: [() => list], rejoin })
  await three.waitFor({ status: 'alive' }, 2)
  list[0] = addressOf(one)
  await three.waitFor({ status: 'alive' }, 3)
})

test('rejects invalid seeds, and two lists of seeds', async () => {
  const cases: [options: unknown, message: RegExp][] = [
    [{ seeds: '10.0.0.1' }, /option seeds is "10.0.0.1", but must be a list/],
    [{ seeds: ['10.0.0.1:port'] }, /option seeds is "10.0.0.1:port"/],
    [{ seeds: [7946] }, /option seeds is/],
    [
      { seeds: ['10.0.0.1'], rejoin: { seeds: ['10.0.0.2'] } },
      /rejoin.seeds .* omitted when the seeds option is set/,
    ],
    [{ ignoreOldEvents: 'yes' }, /ignoreOldEvents/],
    [{ rejoin: { keepSeeds: 1 } }, /rejoin.keepSeeds/],
  ]
  for (const [options, message] of cases)
    await assert.rejects(Cluster.create(Object(options)), { code: 'ERR_INVALID_OPTION', message })
})

test('marks replayed events for every kind of listener', async (t) => {
  const one = await member(t, { nodeName: 'one' })
  await one.userEvent('deploy', '1')
  const two = await member(t, { nodeName: 'two' })
  const told: unknown[] = []
  two.on('user-event', ({ replayed }) => told.push(replayed))
  typed(two, { events: { deploy: z.number() } }).onEvent('deploy', ({ value, replayed }) =>
    told.push(value, replayed),
  )
  const events = two.events({ types: ['user-event'] })
  await two.join([addressOf(one)], { ignoreOldEvents: false })
  const { value: event } = await events.next()
  assert.deepEqual([event.name, event.replayed], ['deploy', true])
  await eventually('all have heard it', () => told.length === 3)
  assert.deepEqual(told, [true, 1, true])
  const three = await member(t, { nodeName: 'three' })
  const received: string[] = []
  three.on('user-event', ({ payload, replayed }) => received.push(`${textOf(payload)} ${replayed}`))
  await three.join([addressOf(one)])
  await three.userEvent('deploy', '2')
  await eventually('it hears news', () => received.length > 0)
  assert.deepEqual(received, ['2 undefined'])
})
