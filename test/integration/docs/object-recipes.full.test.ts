/** The recipes of docs/guide/objects.md in real processes with keys, while SIGTERM replaces each of them. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import * as Y from 'yjs'
import { eventually } from '../../support/eventually.ts'
import { LOAD_TOLERANT, programFolder } from '../../support/local.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'
import { textOf } from './pages.ts'
import { Program, writeRecipes } from './programs.ts'

const PARTS = 12
const skip = process.platform === 'win32' ? 'the signals of Unix' : WITHOUT_POSTGRES
const folder = programFolder()
const recipes = writeRecipes('objects.md', folder)
process.env.FOLKMOOT_KEY = Buffer.alloc(32, 5).toString('base64')

writeFileSync(
  join(folder, 'service.mjs'),
  `import { createServer } from 'node:http'
  import { buffer } from 'node:stream/consumers'
  import { setTimeout as sleep } from 'node:timers/promises'
  import { Cluster, handleSignals } from 'folkmoot'
  import pg from 'pg'
  import { answers } from './answers.mjs'
  import { documents } from './documents.mjs'
  import { limiter } from './limiter.mjs'

  const [nodeName, connectionString, ...seeds] = process.argv.slice(2)
  const cluster = await Cluster.create({ ...${JSON.stringify(LOAD_TOLERANT)}, nodeName, bind: '127.0.0.1:0', seeds })
  const pool = new pg.Pool({ connectionString })
  const limiters = {
    api: limiter(cluster, 'api', { limit: 30, windowMs: 3_600_000 }),
    export: limiter(cluster, 'export', { limit: 5, windowMs: 3_600_000 }),
  }
  const model = answers(cluster, async function* (prompt) {
    console.log('generating ' + prompt)
    for (let i = 0; i < ${PARTS}; i++) {
      yield await sleep(50, '말' + i + ' ')
      if (prompt === 'fails') throw new Error('the model is down')
    }
  })
  const texts = documents(cluster, pool)

  async function respond([kind, key, name], body, response) {
    if (kind === 'limit') return String(await limiters[name](key))
    if (kind === 'document') return (await texts.request(key, body)).payload
    // The page reloads after three parts.
    let count = 0
    for await (const part of await model.request(key, JSON.parse(body), { stream: true })) {
      response.write(part.text())
      if (++count === 3) break
    }
  }
  const server = createServer(async (request, response) => {
    const path = request.url.split('/').slice(1).map(decodeURIComponent)
    response.end(await respond(path, await buffer(request), response).catch((error) => 'ERROR ' + error.message))
  })
  handleSignals(cluster, { server, drain: { deadline: 120_000 }, ended: () => pool.end() })
  server.listen(0, '127.0.0.1', () => console.log('127.0.0.1:' + cluster.localMember().port, 'http', server.address().port))`,
)

class Service {
  readonly all: Program[] = []
  readonly #serving: { program: Program; address: string; port: string; pending: Set<Promise<unknown>> }[] =
    []
  readonly #t: TestContext
  readonly database: string
  #turn = 0

  constructor(t: TestContext, database: string) {
    this.#t = t
    this.database = database
  }

  static async start(t: TestContext, count: number): Promise<Service> {
    const service = new Service(t, (await PostgresServer.start(t)).url())
    const [, schema] =
      /-c '(CREATE TABLE documents .*)'/.exec(textOf('docs/guide/objects.md')) ?? assert.fail()
    await sql(service.database, schema)
    for (let i = 0; i < count; i++) await service.add()
    return service
  }

  async add({ isAlone = false } = {}): Promise<void> {
    const seeds = isAlone ? [] : this.#serving.map(({ address }) => address)
    const program = new Program(
      this.#t,
      join(folder, 'service.mjs'),
      `web-${this.all.length}`,
      this.database,
      ...seeds,
    )
    this.all.push(program)
    const [, address, port] = await program.prints(/(\S+) http (\d+)/)
    this.#serving.push({ program, address, port, pending: new Set() })
  }

  /** Like a load balancer, it takes the oldest instance out before it stops. */
  async remove(): Promise<void> {
    const { program, pending } = this.#serving.shift() ?? assert.fail()
    await Promise.allSettled(pending)
    await program.ends('SIGTERM')
  }

  /** Each request goes to another instance. */
  post(path: string, body: string | Uint8Array = ''): Promise<Buffer> {
    const { port, pending } = this.#serving[this.#turn++ % this.#serving.length]
    const result = fetch(`http://127.0.0.1:${port}/${path}`, {
      method: 'POST',
      body: Buffer.from(body),
    }).then(async (response) => Buffer.from(await response.arrayBuffer()))
    pending.add(result)
    return result
  }

  async edit(key: string, doc: Y.Doc, text: string): Promise<void> {
    const before = Y.encodeStateVector(doc)
    doc.getText().insert(0, text)
    assert.equal(String(await this.post(`document/${key}`, Y.encodeStateAsUpdate(doc, before))), '')
  }

  async saved(key: string): Promise<string> {
    const [{ content }] = await sql(this.database, `SELECT content FROM documents WHERE key = '${key}'`)
    return textIn(Object(content))
  }
}

function textIn(update: Uint8Array): string {
  const doc = new Y.Doc()
  Y.applyUpdate(doc, update)
  return doc.getText().toString()
}

test('each recipe has at most 30 lines', () => {
  const codes = [...recipes.values(), textOf('docs/examples/rooms.mjs')]
  assert.equal(codes.length, 4)
  for (const code of codes) assert.ok(code.trimEnd().split('\n').length <= 30, code)
})

test('a rolling deploy keeps limits, answers and documents', { skip }, async (t) => {
  const service = await Service.start(t, 3)
  const users = ['ada', 'bob', '민수', 'eve']
  let isDeploying = true
  const repeat = async (step: (round: number) => Promise<unknown>, atLeast = 1) => {
    for (let round = 0; isDeploying || round < atLeast; round++) await Promise.all([step(round), sleep(100)])
  }

  const allowed = new Map<string, number>()
  const limit = async (user: string, name: string) => {
    const result = String(await service.post(`limit/${user}/${name}`))
    assert.match(result, /^(true|false)$/)
    if (result === 'true') allowed.set(`${user} ${name}`, (allowed.get(`${user} ${name}`) ?? 0) + 1)
  }
  const whole = Array.from({ length: PARTS }, (_, i) => `말${i} `).join('')
  const prompts: string[] = []
  const read = async (id: string, prompt?: string) => {
    let text = ''
    for (let from = 0; from < PARTS; from += 3)
      text += await service.post(`answer/${id}`, JSON.stringify(from === 0 ? { prompt } : { from }))
    assert.equal(text, whole)
  }
  const docs = users.map(() => new Y.Doc())
  const clients = Promise.all(
    users.flatMap((user, i) => [
      repeat(() => Promise.all([limit(user, 'api'), limit(user, 'export')]), 40),
      repeat((round) => read(`${user}-${round}`, prompts[prompts.push(`${user}-${round}`) - 1])),
      repeat((round) => service.edit(user, docs[i], `${round}가`)),
    ]),
  )
  const deploy = async () => {
    for (let i = 0; i < 3; i++) {
      await service.add()
      await service.remove()
    }
  }
  await Promise.all([clients, deploy().finally(() => (isDeploying = false))])

  for (const user of users)
    assert.deepEqual([allowed.get(`${user} api`), allowed.get(`${user} export`)], [30, 5])
  // These answers were made by processes that have exited.
  for (const user of users) await read(`${user}-0`, 'again')
  const generated = service.all.flatMap(({ output }) => output.match(/(?<=^generating ).*/gm) ?? [])
  assert.deepEqual(generated.sort(), prompts.sort())
  for (const { output } of service.all) assert.doesNotMatch(output, /Warning|Error/)
  for (const [i, user] of users.entries())
    assert.equal(textIn(await service.post(`document/${user}`)), docs[i].getText().toString())
  for (let i = 0; i < 3; i++) await service.remove()
  for (const [i, user] of users.entries())
    assert.equal(await service.saved(user), docs[i].getText().toString())
})

test('a reader gets an error if the answer is unknown, or its model fails', { skip }, async (t) => {
  const service = await Service.start(t, 1)
  const read = async (id: string, request: object) =>
    String(await service.post(`answer/${id}`, JSON.stringify(request)))
  assert.match(await read('unknown', { from: 3 }), /^ERROR .*unknown, or was cut off/)
  assert.match(await read('broken', { prompt: 'fails' }), /^말0 ERROR .*cut off/)
  await eventually('the report', () => service.all[0].output.includes('the model is down'))
})

test('two instances that do not list each other lose no edit of one document', { skip }, async (t) => {
  const service = await Service.start(t, 1)
  await service.add({ isAlone: true })
  await service.edit('readme', new Y.Doc(), 'a')
  await service.edit('readme', new Y.Doc(), 'b')
  await service.remove()
  await service.remove()
  assert.match(await service.saved('readme'), /^(ab|ba)$/)
})
