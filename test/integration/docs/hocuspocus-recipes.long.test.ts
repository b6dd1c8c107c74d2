/** "Hocuspocus without Redis" in real processes, with real providers and PostgreSQL. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { HocuspocusProvider, HocuspocusProviderWebsocket } from '@hocuspocus/provider'
import WebSocket from 'ws'
import * as Y from 'yjs'
import { eventually } from '../../support/eventually.ts'
import { IS_FULL_MATRIX } from '../../support/scale.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'
import {
  assertQuiet,
  type Instance,
  repeatDuring,
  startInstances,
  skip as withoutLinux,
} from './examples/instances.ts'
import { textOf } from './pages.ts'

const skip = withoutLinux || WITHOUT_POSTGRES
const FOLKMOOT_KEY = Buffer.alloc(32, 5).toString('base64')
const EDITOR_TOKEN = '비밀'

async function startDatabase(t: TestContext): Promise<PostgresServer> {
  const database = await PostgresServer.start(t)
  const [, schema] =
    /-c '(CREATE TABLE documents .*)'/.exec(textOf('docs/guide/object-recipes.md')) ?? assert.fail()
  await sql(database.url(), schema)
  return database
}

function startService(t: TestContext, database: PostgresServer, count: number): Promise<Instance[]> {
  return startInstances(t, 'hocuspocus', {
    count,
    access: { encryptionKeys: [FOLKMOOT_KEY] },
    hasBystanders: IS_FULL_MATRIX,
    env: { FOLKMOOT_KEY, EDITOR_TOKEN, DATABASE_URL: database.url() },
  })
}

/** The text and the version of each row. */
async function rowsOf(database: PostgresServer): Promise<Map<unknown, { text: string; version: unknown }>> {
  const rows = await sql(database.url(), 'SELECT * FROM documents ORDER BY key')
  return new Map(
    rows.map(({ key, content, version }) => {
      const doc = new Y.Doc()
      Y.applyUpdate(doc, Object(content))
      return [key, { text: doc.getText().toString(), version }]
    }),
  )
}

/** A provider that takes the next instance at each connection, as it would behind a load balancer. */
class Editor {
  readonly name: string
  readonly provider: HocuspocusProvider
  readonly typed: string[] = []
  connections = 0
  refusal: string | undefined
  readonly #socket: HocuspocusProviderWebsocket

  constructor(
    t: TestContext,
    instances: Instance[],
    name: string,
    { path = name, token = EDITOR_TOKEN } = {},
  ) {
    let turn = 0
    class Balanced extends WebSocket {
      constructor() {
        super(`${instances[turn++ % instances.length].url}/${encodeURIComponent(path)}`)
        // The provider removes its listeners before it closes a socket that is still connecting.
        this.on('error', () => undefined)
      }
    }
    const delays = { delay: 100, minDelay: 100, maxDelay: 500 }
    this.name = name
    this.#socket = new HocuspocusProviderWebsocket({ url: 'ws://', WebSocketPolyfill: Balanced, ...delays })
    this.provider = new HocuspocusProvider({
      name,
      token,
      websocketProvider: this.#socket,
      onAuthenticated: () => (this.connections += 1),
      onAuthenticationFailed: ({ reason }) => (this.refusal = reason),
    })
    this.provider.attach()
    t.after(() => this.close())
  }

  get text(): string {
    return this.provider.document.getText().toString()
  }

  get cursors(): unknown[] {
    return Array.from(this.provider.awareness?.getStates().values() ?? [], ({ cursor }) => cursor)
  }

  type(word = `한${this.provider.document.clientID}-${this.typed.length}😀`): void {
    this.typed.push(word)
    this.provider.document.getText().insert(0, `${word} `)
  }

  async synced(): Promise<this> {
    await eventually(
      `${this.name} is synced`,
      () => this.provider.isSynced && !this.provider.hasUnsyncedChanges,
      {
        every: 10,
      },
    )
    return this
  }

  close(): void {
    this.provider.destroy()
    this.#socket.destroy()
  }
}

const wordsOf = (text = '') => text.split(' ').filter(Boolean).sort().join(' ')

test('Hocuspocus on three instances', { skip }, async (t) => {
  const database = await startDatabase(t)
  const instances = await startService(t, database, 3)
  const output = () => instances.map((instance) => instance.output).join('')
  // The editors of a document begin at different instances.
  const teams = Array.from({ length: 8 }, (_, i) =>
    instances.map((_, first) => new Editor(t, [...instances.slice(first), ...instances], `회의록/${i}`)),
  )
  const editors = teams.flat()
  const typedBy = (team: Editor[]) => wordsOf(team.flatMap(({ typed }) => typed).join(' '))

  function typeDuring(work: () => Promise<unknown>): Promise<void> {
    return repeatDuring(work, async () => {
      for (const editor of editors) editor.type()
      await sleep(200)
    })
  }

  async function assertTeamsAgree(): Promise<void> {
    for (const team of teams) {
      const agree = () => team.every(({ text }) => text === team[0].text && wordsOf(text) === typedBy(team))
      await eventually(() => `all words of ${team[0].name}: ${output()}`, agree)
      const cursors = team.map(({ text }, i) => `커서 ${i} at ${text.length}`)
      await eventually(`all cursors of ${team[0].name}`, () => {
        for (const [i, { provider }] of team.entries()) provider.setAwarenessField('cursor', cursors[i])
        return team.every((editor) => editor.cursors.sort().join() === cursors.join())
      })
    }
  }

  async function assertAllSaved(): Promise<void> {
    await eventually('all documents are saved', async () => {
      const rows = await rowsOf(database)
      return teams.every(([{ name, text }]) => rows.get(name)?.text === text)
    })
  }

  await t.test('editors at different instances share their text and their cursors', async () => {
    await typeDuring(() => Promise.all(editors.map((editor) => editor.synced())))
    await assertTeamsAgree()
    await assertAllSaved()
  })

  await t.test('the cursor of an editor whose connection breaks disappears', async (t) => {
    const [[watcher]] = teams
    const guest = await new Editor(t, instances, watcher.name).synced()
    guest.provider.setAwarenessField('cursor', '손님')
    await eventually('the cursor', () => watcher.cursors.includes('손님'))
    const { websocketProvider } = guest.provider.configuration
    websocketProvider.shouldConnect = false
    Object(websocketProvider.webSocket).terminate()
    // Providers remove a silent cursor by themselves after 30 s.
    await eventually('its end', () => !watcher.cursors.includes('손님'), { within: 20_000 })
  })

  await t.test('editors keep editing through a rolling deploy', async () => {
    for (const instance of instances) {
      await typeDuring(() => instance.stop().then(() => instance.start()))
      await assertTeamsAgree()
    }
    assert.ok(editors.every(({ connections }) => connections > 1))
    assertQuiet(instances)
  })

  await t.test('editors keep editing through a restart of the database', async (t) => {
    await database.crash()
    await typeDuring(() => eventually('a failed save', () => output().includes('is not saved yet')))
    await assertTeamsAgree()
    const latecomer = new Editor(t, instances, 'opened meanwhile')
    await eventually('a failed load', () => output().includes('an editor is disconnected'))
    assert.equal(latecomer.connections, 0)
    await database.restart()
    await latecomer.synced()
    await assertAllSaved()
  })

  await t.test('editors keep editing through crashes', async () => {
    // These two hold all documents, since the third was restarted last.
    for (const victim of instances.slice(0, 2)) {
      await typeDuring(() => victim.kill())
      for (const editor of editors) editor.type()
      await assertTeamsAgree()
    }
    await assertAllSaved()
  })

  await t.test('a wrong token, or a name that differs from the URL, gets no document', async (t) => {
    const [[{ name }]] = teams
    for (const options of [{ token: 'wrong' }, { path: 'another' }]) {
      const stranger = new Editor(t, instances, name, options)
      stranger.type('낙서')
      await eventually('the refusal', () => stranger.refusal)
      assert.equal(stranger.text, '낙서 ')
      stranger.close()
    }
    await assertTeamsAgree()
  })

  await t.test('a URL without a valid name is disconnected', async () => {
    for (const path of ['', '%E0%A4', '%00', 'a'.repeat(256)]) {
      const [error] = await once(new WebSocket(`${instances[2].url}/${path}`), 'error')
      assert.equal(error.code, 'ECONNRESET', path)
    }
  })

  await t.test('a large paste arrives whole', async () => {
    teams[0][0].type('한글'.repeat(300_000))
    await assertTeamsAgree()
  })

  await t.test('the last instance saves the last edits, and exits', async () => {
    for (const editor of editors) editor.type()
    await Promise.all(editors.map((editor) => editor.synced()))
    await instances[2].stop()
    const rows = await rowsOf(database)
    for (const team of teams) assert.equal(wordsOf(rows.get(team[0].name)?.text), typedBy(team))
    assert.equal(rows.size, teams.length)
  })
})

test('saves no document that was only read', { skip }, async (t) => {
  const database = await startDatabase(t)
  const instances = await startService(t, database, 1)
  for (const name of ['kept', 'deleted']) {
    const author = new Editor(t, instances, name)
    author.type('안녕')
    await author.synced()
    await eventually('the row', async () => (await rowsOf(database)).has(name))
    author.close()
  }
  await instances[0].stop()
  await instances[0].start()
  const kept = (await rowsOf(database)).get('kept')

  const readers = ['kept', 'deleted', 'unknown'].map((name) => new Editor(t, instances, name))
  for (const reader of readers) (await reader.synced()).provider.setAwarenessField('cursor', 0)
  assert.deepEqual(
    readers.map(({ text }) => text),
    ['안녕 ', '안녕 ', ''],
  )
  await sql(database.url(), "DELETE FROM documents WHERE key = 'deleted'")
  await instances[0].stop()
  assert.deepEqual([...(await rowsOf(database))], [['kept', kept]])
})

test('two instances that do not list each other lose no edit of one document', { skip }, async (t) => {
  const database = await startDatabase(t)
  const sides = [await startService(t, database, 1), await startService(t, database, 1)]
  const editors = await Promise.all(sides.map((side) => new Editor(t, side, 'readme').synced()))
  for (const [i, editor] of editors.entries()) editor.type(`쪽${i}`)
  for (const editor of editors) (await editor.synced()).close()
  for (const [instance] of sides) await instance.stop()
  assert.equal(wordsOf((await rowsOf(database)).get('readme')?.text), '쪽0 쪽1')
})
