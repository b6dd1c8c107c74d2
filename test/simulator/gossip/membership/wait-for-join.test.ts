/** `waitForJoin()` in virtual time. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'

const never = () => new Promise<string[]>(() => undefined)
const slowly = (seeds: string[]) => () =>
  new Promise<string[]>((resolve) => setTimeout(resolve, 3_000, seeds))

/** A cluster of three, and a frozen process that never responds. */
async function scene(t: TestContext) {
  const sim = await simulate({ nodes: 4, pool: 'apart' })
  t.after(() => sim.end())
  const [silent, ...seeds] = sim.nodes.map(({ cluster }) => cluster.localMember().address)
  const members = sim.nodes.slice(1)
  sim.nodes[0].pause()
  for (const { cluster } of members.slice(1)) await sim.settled(cluster.join([seeds[0]]))
  await sim.until(() => members.every(({ cluster }) => cluster.memberCount === 3))
  const start = async (options: ClusterOptions) => {
    const [node] = await sim.start(1, options)
    return node.cluster
  }
  return { sim, members, seeds, silent, start }
}

const JOINING: Record<string, (seeds: string[], silent: string) => NonNullable<ClusterOptions['seeds']>> = {
  addresses: (seeds) => seeds,
  'a silent seed beside a live one': (seeds, silent) => [silent, seeds[0]],
  'a slow function': (seeds) => [slowly(seeds)],
  'a slow function beside a silent seed': (seeds, silent) => [silent, slowly(seeds)],
  'a hanging function beside a live seed': (seeds) => [never, seeds[0]],
}

for (const [title, seedsOf] of Object.entries(JOINING)) {
  test(`resolves with joined and the whole member list for ${title}`, async (t) => {
    const { sim, members, seeds, silent, start } = await scene(t)
    const startedAt = sim.now
    const cluster = await start({ seeds: seedsOf(seeds, silent) })
    const { name } = cluster.localMember()
    const seen = cluster.waitForJoin().then((outcome) => ({
      outcome,
      connection: cluster.connection,
      memberCount: cluster.memberCount,
      isListed: members.some((node) => node.cluster.member(name) !== undefined),
    }))
    const expected = { outcome: 'joined', connection: 'joined', memberCount: 4, isListed: true }
    assert.deepEqual(await sim.settled(seen), expected)
    assert.ok(sim.now - startedAt < 30_000, 'it does not wait for the timeout of a seed function')
  })
}

test('resolves with alone without seeds, and when no seed responds', async (t) => {
  const { sim, silent, start } = await scene(t)
  const failing = () => Promise.reject(new Error('no list'))
  const logger = { debug() {}, info() {}, warn() {}, error() {} }
  for (const options of [{}, { seeds: [silent] }, { seeds: ['unknown.test'] }, { seeds: [failing] }]) {
    const cluster = await start({ ...options, logger })
    assert.equal(await sim.settled(cluster.waitForJoin()), 'alone')
    assert.equal(await sim.settled(cluster.waitForJoin()), 'alone', 'retries do not delay a call for ever')
  }
})

test('resolves with joined when a peer joins while the only seed is silent', async (t) => {
  const { sim, members, silent, start } = await scene(t)
  const startedAt = sim.now
  setTimeout(() => members[0].cluster.join([sim.nodes[4].address]), 100)
  const cluster = await start({ seeds: [silent] })
  assert.ok(sim.now - startedAt < 2_000)
  assert.equal(await sim.settled(cluster.waitForJoin()), 'joined')
  assert.equal(cluster.memberCount, 4)
})

test('rejects when the seeds refuse this member', async (t) => {
  const { sim, seeds, start } = await scene(t)
  const cluster = await start({ seeds, label: 'another' })
  cluster.on('join-refused', () => undefined)
  await assert.rejects(sim.settled(cluster.waitForJoin()), { code: 'ERR_JOIN_REFUSED', reason: 'label' })
})

test('resolves with alone within 5 s when seeds drop packets, and joins them later', async (t) => {
  const { sim, silent, start } = await scene(t)
  const startedAt = sim.now
  const cluster = await start({ seeds: [silent] })
  assert.equal(await sim.settled(cluster.waitForJoin()), 'alone')
  assert.ok(sim.now - startedAt < 5_000, `${sim.now - startedAt} ms`)
  sim.nodes[0].resume()
  await sim.until(() => cluster.connection === 'joined')
})

test('resolves with alone after a silent close, unless all seeds are listed addresses', async (t) => {
  const { sim, seeds, start } = await scene(t)
  sim.names.set('members.test', seeds)
  for (const others of [['members.test'], [seeds[0], 'unknown.test'], [() => seeds]]) {
    const cluster = await start({ seeds: others, label: 'another' })
    const reasons: string[] = []
    cluster.on('join-refused', ({ reason }) => reasons.push(reason))
    assert.equal(await sim.settled(cluster.waitForJoin()), 'alone')
    await sim.until(() => reasons.includes('label'))
  }
})

test('rejects for a wrong key, also beside seeds that are silent or have another label', async (t) => {
  const { sim, seeds, silent, start } = await scene(t)
  const keyed = (fill: number) => ({ label: 'web', encryptionKeys: [new Uint8Array(32).fill(fill)] })
  const { address } = (await start(keyed(1))).localMember()
  sim.names.set('members.test', [seeds[0], silent, address])
  for (const others of [['members.test'], [seeds[0], address]]) {
    const startedAt = sim.now
    const cluster = await start({ seeds: others, ...keyed(2) })
    await assert.rejects(sim.settled(cluster.waitForJoin()), { code: 'ERR_JOIN_REFUSED', reason: 'key' })
    assert.ok(sim.now - startedAt < 5_000)
  }
})

test('rejects for its signal, at a leave and at a shutdown', async (t) => {
  const { sim, silent, start } = await scene(t)
  const cluster = await start({ seeds: [silent] })
  const controller = new AbortController()
  const aborted = assert.rejects(cluster.waitForJoin({ signal: controller.signal }), { name: 'AbortError' })
  const left = assert.rejects(cluster.waitForJoin(), { code: 'ERR_CLUSTER_LEFT' })
  controller.abort()
  await sim.settled(aborted)
  await sim.settled(Promise.all([left, cluster.leave()]))

  const other = await start({ seeds: [never] })
  const closed = assert.rejects(other.waitForJoin(), { code: 'ERR_CLUSTER_CLOSED' })
  await sim.settled(Promise.all([closed, other.shutdown()]))
})

for (const pool of ['joined', 'formed'] as const) {
  test(`resolves with joined in the program of a process that starts or restarts (${pool})`, async (t) => {
    const seen: string[] = []
    const sim = await simulate({
      nodes: 3,
      pool,
      program: async (cluster) => void seen.push(`${await cluster.waitForJoin()} ${cluster.memberCount}`),
    })
    t.after(() => sim.end())
    await sim.until(() => seen.length === 3)
    for (const one of seen.splice(0)) assert.match(one, /^joined/)
    const [node] = await sim.start(1)
    await sim.until(() => seen.length === 1)
    node.kill()
    await node.restart()
    await sim.until(() => seen.length === 2)
    assert.deepEqual(seen, ['joined 4', 'joined 4'])
  })
}

test('resolves with alone in the program of the only process', async (t) => {
  let outcome: string | undefined
  const sim = await simulate({
    nodes: 1,
    program: async (cluster) => {
      outcome = await cluster.waitForJoin()
    },
  })
  t.after(() => sim.end())
  await sim.until(() => outcome === 'alone')
})
