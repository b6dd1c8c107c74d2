import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { Cluster, type ThreadName } from 'folkmoot'
import { modulePath } from '../../../support/checkout.ts'
import { folderOf } from '../../../support/local.ts'
import { startMember } from '../../../support/members.ts'

const original = (name: ThreadName) => pathToFileURL(modulePath(`workers/${name}.ts`))

/** A thread file that writes its name into the file `mark`, and then runs the original. */
function threadFileWithMark(t: TestContext, name: ThreadName): { file: string; mark: string } {
  const folder = folderOf(t, 'folkmoot-thread-')
  const mark = join(folder, 'mark')
  const file = join(folder, `${name}.mjs`)
  writeFileSync(
    file,
    `import { writeFileSync } from 'node:fs'\nwriteFileSync(${JSON.stringify(mark)}, '${name}')\nawait import('${original(name)}')\n`,
  )
  return { file, mark }
}

for (const threads of ['per-actor', 'one'] as const) {
  test(`runs the files of the option workers with threads: ${threads}`, async (t) => {
    const names: ThreadName[] = threads === 'one' ? ['member'] : ['detector', 'gossip', 'dispatch']
    const files = names.map((name) => threadFileWithMark(t, name))
    const forms = [(file: string) => file, (file: string) => pathToFileURL(file).href, pathToFileURL]
    const workers = Object.fromEntries(names.map((name, i) => [name, forms[i](files[i].file)]))
    const cluster = await startMember(t, { nodeName: 'moved', threads, workers })
    assert.deepEqual(
      files.map(({ mark }) => readFileSync(mark, 'utf8')),
      names,
    )
    assert.equal(cluster.localMember().status, 'alive')
  })
}

test('rejects a missing thread file, with its path in the cause', async () => {
  const workers = { gossip: '/nowhere/gossip.js' }
  await assert.rejects(Cluster.create({ nodeName: 'lost', bind: '127.0.0.1:0', workers }), (error) => {
    assert.ok(error instanceof Error)
    assert.match(`${error.message} ${error.cause}`, /nowhere\/gossip\.js/)
    return true
  })
})
