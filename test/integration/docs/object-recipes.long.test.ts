/** The limiter and the answers of docs/guide/object-recipes.md in real processes, through deploys and crashes. */
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../support/eventually.ts'
import { programFolder } from '../../support/local.ts'
import { IS_FULL_MATRIX } from '../../support/scale.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'
import { assertQuiet, type Instance, rollingRestart, skip, startInstances } from './examples/instances.ts'
import { writeRecipes } from './programs.ts'

const FOLKMOOT_KEY = Buffer.alloc(32, 5).toString('base64')
const recipes = writeRecipes('object-recipes.md', programFolder())

/** Starts a recipe with a program that defines `respond(request, write, signal)`. A request is a JSON body. */
function startService(t: TestContext, file: string, program: string, count: number, env = {}) {
  const code = `${recipes.get(file)}
    import { createServer } from 'node:http'
    import { json } from 'node:stream/consumers'
    import { Cluster, handleSignals } from 'folkmoot'

    const { NAME, HOST, PORT, BIND, SEEDS, DATABASE_URL, DEADLINE_MS = 120_000 } = process.env
    const cluster = await Cluster.create({ nodeName: NAME, bind: BIND, seeds: SEEDS.split(',') })
    let pool
    ${program}
    const server = createServer(async (request, response) => {
      const closed = new AbortController()
      response.on('close', () => closed.abort())
      const write = (text) => response.write(text)
      response.end(await respond(await json(request), write, closed.signal).catch((error) => 'ERROR ' + error.message))
    })
    handleSignals(cluster, { server, drain: { deadline: Number(DEADLINE_MS) }, ended: () => pool?.end() })
    server.listen(PORT, HOST, () => console.log(NAME + ' is ready'))`
  const access = { encryptionKeys: [FOLKMOOT_KEY] }
  return startInstances(t, 'web', {
    code,
    count,
    access,
    hasBystanders: IS_FULL_MATRIX,
    env: { FOLKMOOT_KEY, ...env },
  })
}

const request = ({ url }: Instance, body: object) =>
  fetch(url, { method: 'POST', body: JSON.stringify(body) })
const post = async (instance: Instance, body: object) => (await request(instance, body)).text()
const outputOf = (instances: Instance[]) => instances.map(({ output }) => output).join('')

const LIMITS = { api: 12, export: 3 }
const LIMITER = `
  import { postgres } from 'folkmoot/postgres'
  import pg from 'pg'

  if (DATABASE_URL) pool = new pg.Pool({ connectionString: DATABASE_URL })
  const storage = pool && postgres(pool, { schema: 'folkmoot' }).storage
  // The exact counts need every call to succeed, also on a busy machine.
  const timeout = 15_000
  const limiters = {
    api: limiter(cluster, 'api', { limit: ${LIMITS.api}, windowMs: 3_600_000, timeout, storage }),
    export: limiter(cluster, 'export', { limit: ${LIMITS.export}, windowMs: 3_600_000, timeout, storage }),
    brief: limiter(cluster, 'brief', { limit: 1, windowMs: 1_000, timeout, storage }),
  }
  async function respond({ name, keys }) {
    const results = []
    for (let i = 0; i < keys.length; i += 500) results.push(...(await Promise.all(keys.slice(i, i + 500).map(limiters[name]))))
    return results.map(Number).join('')
  }`
/** Enough for every instance to hold some. The last has more bytes than the key of an object can. */
const USERS = [...Array.from({ length: 40 }, (_, i) => `민수 ${i}`), '', '한'.repeat(300)]

/** Counts the calls of each user that a limiter has allowed. */
class Allowance {
  readonly counts = USERS.map(() => 0)
  readonly #name: keyof typeof LIMITS

  constructor(name: keyof typeof LIMITS) {
    this.#name = name
  }

  /** One call for each user. Returns a 1 or a 0 for each, or an error. */
  async call(instance: Instance): Promise<string> {
    const results = await post(instance, { name: this.#name, keys: USERS })
    if (results.startsWith('ERROR')) return results
    for (const i of USERS.keys()) this.counts[i] += Number(results[i])
    return results
  }

  async useUp(instance: Instance): Promise<void> {
    await eventually('all users are refused', async () => /^0+$/.test(await this.call(instance)), {
      every: 10,
    })
  }
}

test('the limiter in memory', { skip }, async (t) => {
  const instances = await startService(t, 'limiter.mjs', LIMITER, 3)
  const [api, exports] = [new Allowance('api'), new Allowance('export')]

  await t.test('allows exactly its limit through a rolling deploy', async () => {
    for (const allowance of [api, exports]) await allowance.call(instances[0])
    let turn = 0
    await rollingRestart(instances, async (others) => {
      for (const allowance of [api, exports])
        assert.match(await allowance.call(others[turn++ % 2]), /^[01]+$/)
      await sleep(200)
    })
    for (const allowance of [api, exports]) await allowance.useUp(instances[2])
    assert.deepEqual(new Set(api.counts), new Set([LIMITS.api]))
    assert.deepEqual(new Set(exports.counts), new Set([LIMITS.export]))
    assertQuiet(instances)
  })

  await t.test('allows a key again in its next window', async () => {
    assert.equal(await post(instances[0], { name: 'brief', keys: ['가', '가', '나'] }), '101')
    await eventually('the next window', async () => {
      return (await post(instances[1], { name: 'brief', keys: ['가'] })) === '1'
    })
  })

  await t.test('allows at most twice its limit after a crash', async () => {
    await instances[0].kill()
    await exports.useUp(instances[1])
    const counts = new Set(exports.counts)
    assert.ok(counts.has(LIMITS.export), 'the other holders keep their counts')
    assert.ok(counts.size > 1, 'the killed instance had some keys')
    assert.ok(Math.max(...counts) <= 2 * LIMITS.export, [...counts].join())
  })
})

test('the limiter refuses no new key in a flood, and keeps refusing a key at its limit', {
  skip,
}, async (t) => {
  const [instance] = await startService(t, 'limiter.mjs', LIMITER, 1)
  const call = (keys: string[]) => post(instance, { name: 'export', keys })
  assert.equal(await call(Array(4).fill('민수')), '1110')

  // In an extended run, more keys than `maxObjects`. Then more than the bucket of that user has room for.
  const flood = Array.from({ length: IS_FULL_MATRIX ? 101_000 : 2_000 }, (_, i) => `key ${i}`)
  const bucketOf = (key: string) => hash('sha256', key, 'base64url').slice(0, 2)
  const bucket = bucketOf('민수')
  const neighbors: string[] = []
  for (let i = 0; neighbors.length < 110; i++) if (bucketOf(`n${i}`) === bucket) neighbors.push(`n${i}`)
  for (const keys of [flood, neighbors]) assert.equal((await call(keys)).replaceAll('1', ''), '')

  assert.equal(await call(['민수']), '0')
  assert.equal(await call(Array(4).fill(neighbors[0])), '1110', 'the oldest neighbor has started again')
  assert.equal(await call(Array(4).fill(neighbors[109])), '1100', 'the newest one has not')
})

test('the limiter with a storage', { skip: skip || WITHOUT_POSTGRES }, async (t) => {
  const database = await PostgresServer.start(t)
  const instances = await startService(t, 'limiter.mjs', LIMITER, 2, { DATABASE_URL: database.url() })

  await t.test('deletes the rows of windows that have ended', async () => {
    const rows = () =>
      sql(database.url(), "SELECT key FROM folkmoot.folkmoot_objects WHERE kind = 'limits/brief'")
    assert.equal(await post(instances[0], { name: 'brief', keys: ['가', '나'] }), '11')
    await eventually('no rows', async () => (await rows()).length === 0)
  })

  await t.test('counts on after a deploy, a restart of the database and a crash', async () => {
    const api = new Allowance('api')
    const faults = [
      () => rollingRestart(instances, () => sleep(100)),
      () => database.crash().then(() => database.restart()),
      () => instances[0].kill(),
    ]
    for (const fault of faults) {
      assert.match(await api.call(instances[1]), /^1+$/)
      await fault()
      // A call that fails may have counted, so other keys show when the service has recovered.
      const keys = USERS.map((user) => `${user}!`)
      await eventually('a response', async () =>
        /^[01]+$/.test(await post(instances[1], { name: 'api', keys })),
      )
    }
    await api.useUp(instances[1])
    assert.deepEqual(new Set(api.counts), new Set([LIMITS.api]))
  })
})

const PARTS = 12
const WHOLE = Array.from({ length: PARTS }, (_, i) => `말${i}😀 `).join('')
const ANSWERS = `
  import { setTimeout as sleep } from 'node:timers/promises'

  const model = answers(cluster, async function* (prompt) {
    console.log('generating ' + prompt)
    for (let i = 0; i < ${PARTS}; i++) {
      yield await sleep(50, '말' + i + '😀 ')
      if (prompt === 'fails') throw new Error('the model is down')
      if (prompt.startsWith('hangs')) await new Promise(() => undefined)
    }
  }, JSON.parse(process.env.OPTIONS ?? '{}'))
  async function respond({ id, prompt, from, reloadAfter = Infinity }, write, signal) {
    if (prompt) await model.begin(id, prompt)
    for await (const text of model.read(id, { from, signal })) {
      write(text)
      if (--reloadAfter === 0) break
    }
  }`

/** Begins an answer whose model hangs after one part. `text` is all that its reader gets. */
async function beginHanging(through: Instance, instances: Instance[], id: string) {
  const response = await request(through, { id, prompt: `hangs ${id}` })
  const holder = await eventually('the holder', () =>
    instances.find(({ output }) => output.includes(`generating hangs ${id}\n`)),
  )
  return { id, holder, text: response.text() }
}

test('the answers', { skip }, async (t) => {
  const instances = await startService(t, 'answers.mjs', ANSWERS, 3)

  await t.test('are generated once, and read whole through reloads and a rolling deploy', async () => {
    const prompts: string[] = []
    let turn = 0
    async function ask(through: Instance[]): Promise<void> {
      const id = `질문 ${prompts.length}`
      prompts.push(id)
      let text = ''
      while (text !== WHOLE) {
        // The page repeats its prompt at each reload.
        text += await post(through[turn++ % through.length], {
          id,
          prompt: id,
          from: text.length,
          reloadAfter: 3,
        })
        assert.ok(WHOLE.startsWith(text), text)
      }
    }
    const askSeveral = (through: Instance[]) => Promise.all(Array.from({ length: 6 }, () => ask(through)))
    await askSeveral(instances)
    await rollingRestart(instances, askSeveral)

    // The first answers were made by processes that have exited.
    for (const id of prompts.slice(0, 6)) assert.equal(await post(instances[0], { id }), WHOLE)
    assert.deepEqual(
      outputOf(instances)
        .match(/(?<=^generating ).*/gm)
        ?.sort(),
      prompts.sort(),
    )
    assertQuiet(instances)
  })

  await t.test('end with an error if they are unknown, or their model fails', async () => {
    assert.equal(await post(instances[0], { id: 'unknown', from: 3 }), 'ERROR the answer is unknown')
    const text = await post(instances[0], { id: 'broken', prompt: 'fails' })
    assert.equal(text, '말0😀 ERROR the answer is cut off')
    await eventually('the report', () => outputOf(instances).includes('the model is down'))
  })

  await t.test('end with an error if their holder is killed', async () => {
    const [reader, victim] = instances
    for (let i = 0; ; i++) {
      const { holder, text } = await beginHanging(reader, instances, `${i}`)
      if (holder !== victim) {
        text.catch(() => undefined)
        continue
      }
      await victim.kill()
      return assert.equal(await text, '말0😀 ERROR the answer is unknown')
    }
  })
})

test('an alarm cuts off a silent answer, also after a move, and then forgets it', { skip }, async (t) => {
  const env = { OPTIONS: JSON.stringify({ maxSilenceMs: 5_000, retentionMs: 3_000 }), DEADLINE_MS: '4000' }
  const instances = await startService(t, 'answers.mjs', ANSWERS, 2, env)
  const [staying, leaving] = instances
  const hanging: Awaited<ReturnType<typeof beginHanging>>[] = []
  while (new Set(hanging.map(({ holder }) => holder)).size < 2)
    hanging.push(await beginHanging(staying, instances, `${hanging.length}`))
  await leaving.stop()
  for (const { text } of hanging) assert.equal(await text, '말0😀 ERROR the answer is cut off')
  for (const { id } of hanging)
    await eventually('its end', async () => (await post(staying, { id })) === 'ERROR the answer is unknown')
})
