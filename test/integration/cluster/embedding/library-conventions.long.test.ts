/**
 * What a program expects of a library: errors that name its own line, paths that stay the same,
 * signals of any kind, and no warnings for ordinary use.
 */
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { Cluster, type ClusterOptions, InvalidArgument, typed } from 'folkmoot'
import { z } from 'zod'
import { mainThread } from '../../../../workers/main-thread/main-thread.ts'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, folderOf, LOAD_TOLERANT } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'

for (const threads of ['one', 'none'] as const)
  test(`names the line of the program in each error (threads: ${threads})`, async (t) => {
    const cluster = await tolerantMember(t, { nodeName: 'one', threads })
    const long = 'x'.repeat(5_000)
    const calls: Record<string, () => Promise<unknown>> = {
      create: () => Cluster.create({ nodeName: 'two', bind: addressOf(cluster), threads }),
      join: () => cluster.join(['127.0.0.1:1']),
      userEvent: () => cluster.userEvent('deploy', long),
      setTags: () => cluster.setTags({ long }),
      forceLeave: () => cluster.forceLeave('nobody'),
      ping: () => cluster.ping('nobody'),
      query: () => cluster.query('load', long).finished,
      'keys.install': () => cluster.keys.install('AAAAAAAAAAAAAAAAAAAAAA=='),
    }
    for (const [name, call] of Object.entries(calls)) {
      const startMyService = async () => {
        await call()
      }
      await assert.rejects(startMyService(), ({ stack }: Error) => {
        const lines = stack?.split('\n').filter((line) => line.includes(import.meta.filename)) ?? []
        assert.ok(lines.length > 0, `${name}: ${stack}`)
        return true
      })
    }
  })

for (const threads of ['per-actor', 'one', 'none'] as const)
  test(`leaves nothing of a member in memory after shutdown() (threads: ${threads})`, async () => {
    setFlagsFromString('--expose-gc')
    const gc: () => void = runInNewContext('gc')
    const gone: WeakRef<Cluster>[] = []
    for (let i = 0; i < 3; i++) {
      const cluster = await Cluster.create({ nodeName: 'again', bind: '127.0.0.1:0', threads })
      await cluster.shutdown()
      gone.push(new WeakRef(cluster))
    }
    const collected = async () => {
      // A proxy is released by one collection, and what it held goes with the next.
      for (let i = 0; i < 4; i++) {
        gc()
        await new Promise((resolve) => setTimeout(resolve, 20))
      }
      return gone.filter((cluster) => cluster.deref() !== undefined).length <= 1
    }
    await eventually('the members are collected', collected)
  })

test('keeps its files where they were after process.chdir()', async (t) => {
  const [folder, before] = [folderOf(t), process.cwd()]
  t.after(() => process.chdir(before))
  mkdirSync(join(folder, 'elsewhere'))
  process.chdir(folder)
  const options = {
    nodeName: 'one',
    tagsFile: 'tags.json',
    keyringFile: './keys.json',
    snapshotPath: 'snapshot',
  }
  const encryptionKeys = ['AAAAAAAAAAAAAAAAAAAAAA==']
  const first = await tolerantMember(t, { ...options, encryptionKeys })
  process.chdir('elsewhere')
  await first.setTags({ role: 'web' })
  await first.keys.setLocal({ encryptionKeys: ['AQEBAQEBAQEBAQEBAQEBAQ=='] })
  const fingerprints = await first.keys.fingerprints()
  await first.shutdown()
  process.chdir(folder)
  const again = await tolerantMember(t, { ...options, encryptionKeys })
  assert.deepEqual({ ...again.localMember().tags }, { role: 'web' })
  assert.deepEqual(await again.keys.fingerprints(), fingerprints)
  assert.match(readFileSync(join(folder, 'snapshot'), 'utf8'), /alive: one/)
})

test('rejects an invalid signal by name, and accepts those of polyfills', async (t) => {
  const cluster = await tolerantMember(t, { nodeName: 'one' })
  const wrong = JSON.parse('{ "signal": {} }')
  for (const call of [
    () => cluster.join(['127.0.0.1:1'], wrong),
    () => cluster.waitFor({}, 1, wrong),
    async () => cluster.query('load', '', wrong),
    async () => cluster.events(wrong),
    () => cluster.keys.list(wrong),
  ])
    await assert.rejects(
      call,
      (error) => error instanceof InvalidArgument && /AbortSignal/.test(error.message),
    )
  const { signal } = new AbortController()
  // As the polyfills that lack `throwIfAborted` and `reason`.
  const old = Object.assign(new EventTarget(), { aborted: false, onabort: null })
  const polyfill = Object.setPrototypeOf(old, EventTarget.prototype) as typeof signal
  await cluster.waitFor({}, 1, { signal: polyfill })
  await assert.rejects(cluster.waitFor({}, 1, { signal: Object.assign(polyfill, { aborted: true }) }), {
    name: 'AbortError',
  })
})

test('emits no leak warning for many typed events, or for a signal that many calls share', async (t) => {
  const warnings: string[] = []
  const onWarning = ({ message }: Error) => warnings.push(message)
  process.on('warning', onWarning)
  t.after(() => process.off('warning', onWarning))
  const cluster = await tolerantMember(t, { nodeName: 'one' })
  const most = cluster.getMaxListeners()
  const names = Array.from({ length: 30 }, (_, i) => `event-${i}`)
  const schema = z.string()
  const typedCluster = typed(cluster, {
    events: Object.fromEntries(names.map((name) => [name, schema])),
    queries: Object.fromEntries(names.map((name) => [name, { request: schema, response: schema }])),
  })
  const removals = names.flatMap((name) => [
    typedCluster.onEvent(name, () => undefined),
    typedCluster.onQuery(name, () => undefined),
  ])
  const { signal } = new AbortController()
  const waits = names.map(() => cluster.waitFor({}, 2, { signal }))
  for (const wait of waits) wait.catch(() => undefined)
  await new Promise((resolve) => setImmediate(resolve))
  assert.deepEqual(warnings, [])
  for (const remove of [...removals, ...removals]) remove()
  assert.equal(cluster.getMaxListeners(), most)
  // A leak of the program itself is still found.
  for (let i = 0; i < 11; i++) cluster.on('user-event', () => undefined)
  await eventually('a warning', () => warnings.join().includes('11 user-event listeners'))
})

test('warns without a logger when no seed responds, and when a join is refused', async (t) => {
  const warnings: string[] = []
  // The real main thread, with less patience.
  const hasty = {
    ...mainThread,
    sleep: (milliseconds: number, signal?: AbortSignal) => mainThread.sleep(milliseconds / 20, signal),
    showWarning: (message: string) => warnings.push(message),
  }
  const common: ClusterOptions = { bind: '127.0.0.1:0', ...LOAD_TOLERANT, threads: 'none' }
  const create = async (options: ClusterOptions) => {
    const cluster = await Cluster.createOn(hasty, { ...common, ...options })
    t.after(() => cluster.shutdown())
    return cluster
  }
  const one = await create({ nodeName: 'one' })
  await create({ nodeName: 'lost', seeds: ['127.0.0.1:1'] })
  await eventually('a warning', () => warnings.length > 0)
  assert.match(warnings.splice(0).join(), /^lost: seeds: no other member answers yet.*127\.0\.0\.1:1/)
  const heard: string[] = []
  // Without a seed that is down, `create()` would reject.
  const refused = { encryptionKeys: [Buffer.alloc(32, 1)], seeds: [addressOf(one), '127.0.0.1:1'] }
  const attentive = await create({ ...refused, nodeName: 'attentive' })
  attentive.on('join-refused', ({ reason }) => heard.push(reason))
  await create({ ...refused, nodeName: 'refused' })
  await eventually('a refusal', () => heard.length > 0 && warnings.length > 0)
  const joined = await create({ nodeName: 'two', seeds: [addressOf(one)] })
  await joined.waitFor({}, 2)
  // The warning of a later member shows that the time for those of the others has passed.
  await create({ nodeName: 'last', seeds: ['127.0.0.1:1'] })
  await eventually('the last warning', () => warnings.some((warning) => warning.startsWith('last: ')))
  assert.equal(warnings.length, 2, warnings.join('\n'))
  assert.match(warnings[0], /^refused: seeds: the join was refused \(probably the keys differ/)
})

for (const [options, remedy] of [
  [{ seeds: ['[::1]:1'] }, /cannot use \[::1\]:1: .* bind to \[::\]:\d+/],
  [{ rejoin: { seeds: ['[::1]:1'], minInterval: 10 } }, /bind to \[::\]:\d+/],
  [{ seeds: ['127.0.0.1:1'], requireNodeNames: true }, /expected name\/host/],
] as const) {
  test(`warns once without a logger of options that can never work: ${JSON.stringify(options)}`, async (t) => {
    const warnings: string[] = []
    const hasty = {
      ...mainThread,
      sleep: (_: number, signal?: AbortSignal) => mainThread.sleep(1, signal),
      showWarning: (message: string) => warnings.push(message),
    }
    const common = { bind: '127.0.0.1:0', threads: 'none', rejoin: { minInterval: 10 } } as const
    const cluster = await Cluster.createOn(hasty, { ...common, ...options })
    t.after(() => cluster.shutdown())
    cluster.on('join-refused', () => undefined)
    await eventually('retries', async () => (await cluster.stats()).gossip['folkmoot.rejoin.tries'] >= 4)
    assert.equal(warnings.length, 1, warnings.join('\n'))
    assert.match(warnings[0], remedy)
  })
}

test('picks members that take work in turns, for each filter', async (t) => {
  const one = await tolerantMember(t, { nodeName: 'one' })
  assert.equal(one.pick({ tags: { role: 'web' } }), undefined)
  const members = await Promise.all(
    ['a', 'b', 'c'].map((nodeName) =>
      tolerantMember(t, { nodeName, tags: { role: 'web' }, seeds: [addressOf(one)] }),
    ),
  )
  await one.waitFor({ ready: true, tags: { role: 'web' } }, 3)
  await one.waitFor({ ready: true }, 4)
  const web = { tags: { role: 'web' } }
  const picked = Array.from({ length: 6 }, () => [one.pick(web)?.name, one.pick({ tags: {} })?.name])
  const count = (names: (string | undefined)[]) => new Set(names.slice(0, 3)).size
  assert.deepEqual(
    [count(picked.map(([name]) => name)), new Set(picked.map(([, name]) => name)).size],
    [3, 4],
  )
  const drained = members[0].drain({ until: new Promise(() => undefined), deadline: 60_000 })
  drained.catch(() => undefined)
  await one.waitFor({ name: 'a', ready: false }, 1)
  assert.deepEqual(new Set(Array.from({ length: 4 }, () => one.pick(web)?.name)), new Set(['b', 'c']))
  assert.throws(() => one.pick(JSON.parse('{ "role": "web" }')), InvalidArgument)
})
