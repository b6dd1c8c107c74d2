/** `folkmoot doctor` names the causes in Troubleshooting, and reports nothing about a healthy cluster. */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import {
  memoryStorage,
  type SimulatedProcess,
  type Simulation,
  type SimulationOptions,
  simulate,
} from 'folkmoot/simulator'
import { diagnose } from '../../src/agent/commands/doctor.ts'

const [KEY, OTHER] = [1, 2].map((byte) => Buffer.alloc(32, byte))
const NOBODY = '127.0.0.99:7946'

async function start(t: TestContext, { options, ...rest }: SimulationOptions = {}): Promise<Simulation> {
  const sim = await simulate({ ...rest, options: { encryptionKeys: [KEY], ...options } })
  t.after(() => sim.end())
  return sim
}

/** The warnings and problems, one on each line. */
async function complaints({ cluster }: SimulatedProcess): Promise<string> {
  const findings = (await diagnose(cluster, Date.now)).filter(({ level }) => level !== 'ok')
  return findings.map(({ level, about, text }) => `${level} ${about}: ${text}`).join('\n')
}

const doctor = (sim: Simulation, node: SimulatedProcess) => sim.settled(complaints(node))
const ipOf = ({ address }: SimulatedProcess) => address.split(':')[0]

/** A first member, and a newcomer that has tried to join it. */
async function joinWith(t: TestContext, options: ClusterOptions) {
  const sim = await start(t, { nodes: 1, pool: 'apart' })
  const [first] = sim.nodes
  // Without a seed that is down, `create()` would reject for a refusal.
  const [newcomer] = await sim.start(1, { seeds: [first.address, NOBODY], ...options })
  await sim.advance('15s')
  return { sim, first, newcomer }
}

describe('reports nothing', () => {
  test('about a healthy cluster with an unreachable seed', async (t) => {
    const sim = await start(t, { options: { seeds: [NOBODY, 'gone.test'] } })
    await sim.advance('1m')
    for (const node of sim.nodes) assert.equal(await doctor(sim, node), '')
  })

  for (const others of [[], [NOBODY], ['web-2.test']])
    test(`about a first member with the further seeds [${others}]`, async (t) => {
      const sim = await start(t, { nodes: 1, pool: 'apart' })
      const [first] = sim.nodes
      assert.equal(await doctor(sim, first), '')
      first.kill()
      await first.restart({ seeds: [first.address, ...others] })
      assert.equal(await doctor(sim, first), '')
      await sim.advance('1m')
      assert.equal(await doctor(sim, first), '')
    })

  test('about a member whose only seed has left', async (t) => {
    const { sim, first, newcomer } = await joinWith(t, {})
    await sim.settled(first.cluster.drain())
    first.kill()
    await sim.advance('1m')
    assert.equal(await doctor(sim, newcomer), '')
  })

  test('about a member that leaves and exits before the queries reach it', async (t) => {
    const sim = await start(t, { weather: { delay: [50, 50] } })
    const [one, two] = sim.nodes
    void two.cluster.leave()
    await sim.advance(25)
    two.kill()
    assert.equal(await doctor(sim, one), '')
  })

  for (const [seed, downMs] of [0, 1_000].entries())
    test(`during a rolling restart with pauses of ${downMs} ms`, async (t) => {
      const sim = await start(t, {
        seed,
        nodes: 3,
        weather: { delay: [5, 40] },
        program: (cluster) => cluster.subscribe('work', () => 'done'),
      })
      const [observer, ...others] = sim.nodes
      await sim.advance('5s')
      const runs: Promise<string>[] = []
      const timer = setInterval(() => {
        runs.push(complaints(observer))
        observer.cluster
          .requestOwner(`${runs.length}`, 'work', undefined, { tags: {} })
          .catch(() => undefined)
      }, 200)
      for (const node of others) {
        await sim.advance('1s')
        await sim.settled(node.cluster.drain())
        node.kill()
        await sim.advance(downMs)
        await node.restart()
      }
      clearInterval(timer)
      assert.deepEqual(new Set(await sim.settled(Promise.all(runs))), new Set(['']))
    })
})

describe('names the cause for a member that is alone', () => {
  test('during a DNS outage, until it ends', async (t) => {
    const { sim, first, newcomer } = await joinWith(t, { seeds: ['web.test'] })
    assert.match(await doctor(sim, newcomer), /^problem seeds: .*DNS$/)
    sim.names.set('web.test', ['127.0.0.99'])
    await sim.advance('1m')
    assert.match(await doctor(sim, newcomer), /^problem seeds: .*no seed responds/)
    sim.names.set('web.test', [ipOf(first)])
    await sim.until(() => sim.isOneView)
    assert.equal(await doctor(sim, newcomer), '')
    const { gossip } = await sim.settled(newcomer.cluster.stats())
    assert.equal(gossip['seeds.unreached{reason=unresolved}'], 0)
  })

  test('during and after a join() whose seed is silent', async (t) => {
    const { sim, first, newcomer } = await joinWith(t, { seeds: [] })
    sim.partition([first])
    const join = assert.rejects(newcomer.cluster.join([first.address]), { code: 'ERR_JOIN_FAILED' })
    await sim.advance('1s')
    assert.match(await doctor(sim, newcomer), /^problem seeds: .*no seed responds/)
    await sim.settled(join)
    assert.match(await doctor(sim, newcomer), /^problem seeds: .*no seed responds/)
  })

  const REFUSALS: [string, ClusterOptions, RegExp, RegExp][] = [
    [
      'a wrong key',
      { encryptionKeys: [OTHER] },
      /^problem seeds: .*keys differ/,
      /^problem keys: .*wrong key/,
    ],
    ['no key', { encryptionKeys: [] }, /^problem seeds: .*keys differ/, /^warning keys: .*lack the key/],
    ['another label', { label: 'staging' }, /^problem seeds: .*label/, /^warning label: /],
  ]
  for (const [what, options, atNewcomer, atSeed] of REFUSALS)
    test(`with ${what}, on both sides`, async (t) => {
      const { sim, first, newcomer } = await joinWith(t, options)
      assert.match(await doctor(sim, newcomer), atNewcomer)
      assert.match(await doctor(sim, first), atSeed)
      newcomer.kill()
      await sim.advance('61s')
      assert.equal(await doctor(sim, first), '')
    })

  test('with an admission rule', async (t) => {
    const { sim, newcomer } = await joinWith(t, { tags: { team: 'red' }, admit: { tags: { team: ['red'] } } })
    assert.match(await doctor(sim, newcomer), /problem seeds: .*admission rule/)
  })
})

describe('hints at seeds that cannot be joined', () => {
  const hints = async (sim: Simulation, { cluster }: SimulatedProcess) =>
    (await sim.settled(diagnose(cluster, Date.now)))
      .filter(({ about }) => about === 'seeds')
      .map(({ level, text }) => `${level} ${text.split(': if')[0]}`)

  for (const hasOneName of [false, true])
    test(`in two zones that have never met, with ${hasOneName ? 'one name for both' : 'a seed in each'}`, async (t) => {
      const names = hasOneName ? ['web.test', 'web.test'] : ['east.test', 'west.test']
      const sim = await start(t, { nodes: 4, pool: 'apart', options: { seeds: [...new Set(names)] } })
      const zones = [sim.nodes.slice(0, 2), sim.nodes.slice(2)]
      const seeds = zones.map(([first]) => first)
      sim.partition(zones[0])
      for (const [i, name] of names.entries())
        sim.names.set(name, (hasOneName ? seeds : [seeds[i]]).map(ipOf))
      await sim.advance('2m')
      for (const [i, zone] of zones.entries())
        for (const node of zone)
          assert.deepEqual(await hints(sim, node), [
            `ok cannot join ${names[1 - i]} (${seeds[1 - i].address})`,
          ])
      sim.heal()
      await sim.advance('3m')
      for (const node of sim.nodes) assert.deepEqual(await hints(sim, node), [])
    })

  test('until DNS no longer lists them, and never at the seed of a failed join()', async (t) => {
    const sim = await start(t, { nodes: 2, options: { seeds: ['web.test'] } })
    const [one] = sim.nodes
    await sim.advance('2m')
    assert.deepEqual(await hints(sim, one), ['ok cannot join web.test'])
    sim.names.set('web.test', ['127.0.0.99'])
    await sim.advance('2m')
    assert.deepEqual(await hints(sim, one), [`ok cannot join web.test (${NOBODY})`])
    sim.names.set('web.test', sim.nodes.map(ipOf))
    await sim.advance('2m')
    assert.deepEqual(await hints(sim, one), [])
    await sim.settled(assert.rejects(one.cluster.join([NOBODY]), { code: 'ERR_JOIN_FAILED' }))
    assert.deepEqual(await hints(sim, one), [])
  })

  test('except for a name that got its address when its member started', async (t) => {
    const seeds = ['web-0.test', 'web-1.test', 'web-2.test']
    const sim = await start(t, { nodes: 0, pool: 'apart', options: { seeds } })
    for (const [i, seed] of seeds.entries()) {
      sim.names.set(seed, [`10.0.0.${i + 1}`])
      const [node] = await sim.start(1)
      assert.deepEqual(sim.names.get(seed), [ipOf(node)])
      await sim.until(() => node.cluster.memberCount === i + 1)
      await sim.advance('1s')
    }
    for (const node of sim.nodes) assert.deepEqual(await hints(sim, node), [], node.name)
  })

  test('except for a member that is alone, which has a finding of its own', async (t) => {
    const { sim, newcomer } = await joinWith(t, { seeds: [NOBODY] })
    assert.doesNotMatch(`${await hints(sim, newcomer)}`, /cannot join/)
  })

  test('also if a function has returned them', async (t) => {
    const sim = await start(t, { nodes: 2, options: { seeds: [() => [NOBODY]] } })
    await sim.advance('2m')
    assert.deepEqual(await hints(sim, sim.nodes[0]), [`ok cannot join ${NOBODY}`])
  })

  test('with at most five names', async (t) => {
    const seeds = [90, 91, 92, 93, 94, 95].map((host) => `127.0.0.${host}:7946`)
    const sim = await start(t, { nodes: 2, options: { seeds } })
    await sim.advance('10m')
    assert.match(`${await hints(sim, sim.nodes[0])}`, /^ok cannot join( 127[\d.:]+,?){5} and others$/)
  })
})

describe('names', () => {
  test('the command that ends the report of a replaced member', async (t) => {
    const sim = await start(t)
    const [one, replaced] = sim.nodes
    replaced.kill()
    await sim.until(() => one.cluster.member(replaced.name)?.status === 'failed')
    assert.match(await doctor(sim, one), /^problem .*replaced.*folkmoot force-leave/)
    await sim.settled(one.cluster.forceLeave(replaced.name))
    assert.equal(await doctor(sim, one), '')
  })

  test('the key on both sides, if two members with a wrong key have joined each other', async (t) => {
    const sim = await start(t, { nodes: 2, pool: 'apart', options: { seeds: ['web.test'] } })
    await sim.start(2, { encryptionKeys: [OTHER] })
    sim.names.set('web.test', sim.nodes.map(ipOf))
    await sim.advance('5m')
    for (const node of sim.nodes) {
      assert.equal(node.cluster.memberCount, 2)
      assert.match(await doctor(sim, node), /^problem keys: .*wrong key/)
    }
  })

  test('the member that stops a rotation, and the key after that member has missed it', async (t) => {
    const sim = await start(t)
    const [one, , paused] = sim.nodes
    paused.pause()
    await sim.until(() => one.cluster.member(paused.name)?.status === 'failed')
    assert.match(await doctor(sim, one), new RegExp(`problem ${paused.name}: has failed: see`))
    await sim.advance('1m')
    await sim.settled(one.cluster.keys.rotate(OTHER, { except: [paused.name] }))
    paused.resume()
    await sim.advance('3m')
    for (const { cluster } of [one, paused]) {
      const findings = (await sim.settled(diagnose(cluster, Date.now))).filter(
        ({ about }) => about === 'keys',
      )
      assert.equal(findings.length, 1)
      assert.match(findings[0].text, /missed a rotation/)
    }
  })

  test('a key that only some members have', async (t) => {
    const sim = await start(t)
    await sim.settled(sim.nodes[1].cluster.keys.setLocal({ encryptionKeys: [KEY, OTHER] }))
    assert.match(await doctor(sim, sim.nodes[0]), /^problem keys: .*finish the rotation$/)
  })

  test('each unfinished step of turning encryption on', async (t) => {
    const sim = await start(t, { nodes: 2, options: { verifyIncoming: false, verifyOutgoing: false } })
    const [one, two] = sim.nodes
    assert.match(await doctor(sim, one), /^warning keys: .*verifyOutgoing is off/)
    for (const { cluster } of sim.nodes) await sim.settled(cluster.keys.setLocal({ verifyOutgoing: true }))
    assert.match(await doctor(sim, one), /^warning keys: .*verifyIncoming is off/)
    await sim.settled(one.cluster.keys.setLocal({ verifyIncoming: true }))
    assert.match(await doctor(sim, one), new RegExp(`^warning ${two.name}: .*verifyIncoming is off`))
    await sim.settled(two.cluster.keys.setLocal({ verifyIncoming: true }))
    assert.equal(await doctor(sim, one), '')
  })

  test('a member whose event loop is blocked, until it runs again', async (t) => {
    const sim = await start(t, { options: { hostStall: { action: 'tag' } } })
    const [one, hung] = sim.nodes
    hung.block()
    await sim.advance('6s')
    assert.equal(await doctor(sim, one), `problem ${hung.name}: its event loop is blocked`)
    hung.unblock()
    await sim.advance('3s')
    assert.equal(await doctor(sim, one), '')
  })

  test('a member whose UDP packets are blocked', async (t) => {
    const sim = await start(t)
    const [one, two] = sim.nodes
    sim.cut(two, one, 'udp')
    await sim.advance('20s')
    const found = await doctor(sim, one)
    assert.match(found, new RegExp(`problem ${two.name}: inbound UDP from it is blocked`))
    assert.match(found, /problem keys: .*2\/3/)
  })
})

test('names only the storage in a long outage, and a method that hangs meanwhile', async (t) => {
  const sim = await start(t, { nodes: 1 })
  const [node] = sim.nodes
  const storage = memoryStorage()
  const carts = objects(node.cluster, 'carts', {
    storage,
    initial: { items: 0 },
    methods: { add: (cart) => ++cart.items, hang: () => new Promise(() => undefined) },
  })
  const fail = (call: Promise<unknown>) => sim.settled(assert.rejects(call, { reason: 'timeout' }))
  for (const key of ['ada', '민수']) await sim.settled(carts.get(key).add())
  storage.isDown = true
  await fail(Promise.all(['ada', '민수'].map((key) => carts.get(key).add())))
  await sim.advance('3m')
  assert.match(await doctor(sim, node), /^problem objects: kind "carts": the storage cannot be used: .*$/)

  storage.isDown = false
  await sim.advance('5s')
  await sim.settled(carts.get('ada').add())
  await fail(carts.get('지우').hang())
  storage.isDown = true
  await fail(carts.get('ada').add())
  await sim.advance('3m')
  assert.match(await doctor(sim, node), /storage cannot be used: .*\n.*a call of "지우" has not ended.*$/)
})
