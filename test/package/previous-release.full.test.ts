/** What earlier releases export, document and store still exists. The lists are read from each release. */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { Cluster, type ClusterOptions } from 'folkmoot'
import { rowsOf } from '../integration/docs/pages.ts'
import { checkout } from '../support/checkout.ts'
import { folderOf, LOAD_TOLERANT } from '../support/local.ts'
import { LINKED_RELEASES, releasedFolder, withoutReleased } from '../support/released.ts'

const textOf = (file: string) => readFileSync(file, 'utf8')

function assertKept(what: string, before: string[], now: string[]): void {
  assert.notDeepEqual(before, [], what)
  assert.deepEqual(
    before.filter((name) => !now.includes(name)),
    [],
    what,
  )
}

/** The names that a source file exports, types included. */
function exportsOf(file: string): string[] {
  const text = textOf(file)
  const listed = [...text.matchAll(/^export (?:type )?\{([^}]*)\}/gm)].flatMap(
    ([, list]) => list.match(/\w+(?=\s*(,|$))/g) ?? [],
  )
  const declared = text.matchAll(/^export (?:async )?(?:function|class|const|interface|type) (\w+)/gm)
  return [...listed, ...[...declared].map(([, name]) => name)]
}

/** The names in the first column of a page's tables. */
function namesIn(page: string): string[] {
  return rowsOf(textOf(page)).flatMap(([cell]) => cell.match(/(?<=(^|, )`)[\w.-]+/g) ?? [])
}

/** The names that have moved from a reference page to the contributors' pages or the generated ones. */
function movedNames(page: string): string[] {
  if (page === 'metrics') return namesIn(join(checkout, 'docs', 'internals', 'metrics.md'))
  if (page !== 'cluster') return []
  const folder = join(checkout, 'docs', 'api')
  const entries = readdirSync(folder).flatMap((file) => [
    ...textOf(join(folder, file)).matchAll(/^(?:#+ (?:[A-Z][a-z]+: )?`?|- `)(?:\w+\.)?(\w+)/gm),
  ])
  return entries.map(([, name]) => name)
}

const KEYS = ['AAAAAAAAAAAAAAAAAAAAAA==', 'AQEBAQEBAQEBAQEBAQEBAQ==']

/** `Reader` starts with nothing but the files that `Writer` has left. */
async function assertReadsFiles(
  t: TestContext,
  Writer: typeof Cluster,
  Reader: typeof Cluster,
): Promise<void> {
  const start = async (Class: typeof Cluster, options: ClusterOptions) => {
    const cluster = await Class.create({ bind: '127.0.0.1:0', threads: 'none', ...LOAD_TOLERANT, ...options })
    t.after(() => cluster.shutdown())
    return cluster
  }
  const folder = folderOf(t)
  const stored = {
    nodeName: 'stored',
    snapshotPath: join(folder, 'snapshot'),
    tagsFile: join(folder, 'tags'),
    keyringFile: join(folder, 'keyring'),
  }
  writeFileSync(stored.keyringFile, JSON.stringify([KEYS[0]]))
  const peer = await start(Cluster, { nodeName: 'peer', encryptionKeys: [KEYS[0]] })
  const writer = await start(Writer, stored)
  await writer.join([`127.0.0.1:${peer.localMember().port}`])
  await writer.setTags({ role: 'db' })
  await writer.keys.install(KEYS[1])
  const bind = `127.0.0.1:${writer.localMember().port}`
  await writer.shutdown()

  const reader = await start(Reader, { ...stored, bind })
  assert.deepEqual({ ...reader.localMember().tags }, { role: 'db' })
  await reader.waitFor({ status: 'alive' }, 2)
  assert.deepEqual((await reader.keys.list()).keys, { [KEYS[0]]: 2, [KEYS[1]]: 2 })
}

for (const release of LINKED_RELEASES)
  describe(`compared with ${release}`, { skip: withoutReleased }, () => {
    const released = (...path: string[]) => join(releasedFolder(release), ...path)
    const load = (file: string) => import(pathToFileURL(released(file)).href)

    test('every entry point keeps its exports and types', () => {
      const pathsOf = (file: string): Record<string, string[]> =>
        JSON.parse(textOf(file)).compilerOptions.paths
      const now = pathsOf(join(checkout, 'tsconfig.json'))
      const before = pathsOf(released(release === '0.4.0' ? 'entry-points.json' : 'tsconfig.json'))
      for (const [entry, [source]] of Object.entries(before))
        assertKept(entry, exportsOf(released(source)), exportsOf(join(checkout, now[entry][0])))
    })

    test('a cluster keeps its methods and properties', async () => {
      const { prototype } = (await load('lib/index.js')).Cluster
      assertKept(
        'Cluster',
        Object.getOwnPropertyNames(prototype),
        Object.getOwnPropertyNames(Cluster.prototype),
      )
    })

    // `integration/docs/tables.quick.test.ts` compares these pages with the source.
    for (const page of ['cluster', 'options', 'errors', 'metrics'])
      test(`every name in the reference page "${page}" is kept`, () => {
        const path = join('docs', 'reference', `${page}.md`)
        assertKept(page, namesIn(released(path)), [...namesIn(join(checkout, path)), ...movedNames(page)])
      })

    test('a member starts from the snapshot, tags and keyring of that release', async (t) => {
      await assertReadsFiles(t, (await load('lib/index.js')).Cluster, Cluster)
    })

    test('that release starts from the files of a member after a rollback', async (t) => {
      await assertReadsFiles(t, Cluster, (await load('lib/index.js')).Cluster)
    })
  })
