/** Problems that no error and no event reports cause a process warning if there is no logger. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Cluster, type ClusterOptions } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, folderOf } from '../../../support/local.ts'

async function start(t: TestContext, options: ClusterOptions = {}): Promise<Cluster> {
  const cluster = await Cluster.create({ nodeName: 'one', bind: '127.0.0.1:0', threads: 'none', ...options })
  t.after(() => cluster.shutdown())
  return cluster
}

const PROBLEMS: [warning: RegExp, cause: (t: TestContext) => Promise<unknown>][] = [
  [/the tag starting is reserved/, (t) => start(t, { tags: { starting: 'true' } })],
  [
    /not those of the option tags/,
    (t) => {
      const tagsFile = join(folderOf(t), 'tags.json')
      writeFileSync(tagsFile, '{"version":"1"}')
      return start(t, { nodeName: 'filed', tagsFile, tags: { version: '2' } })
    },
  ],
  [
    /query "large" of "one"/,
    async (t) => {
      const cluster = await start(t)
      cluster.on('query', (query) => query.respond('x'.repeat(2_000)))
      cluster.query('large').finished.catch(() => undefined)
    },
  ],
  [
    /shuts down, since another one has its name/,
    async (t) => {
      const [first, voter, rival] = [await start(t), await start(t, { nodeName: 'voter' }), await start(t)]
      await voter.join([addressOf(first)])
      rival.join([addressOf(voter)]).catch(() => undefined)
    },
  ],
]

for (const [warning, cause] of PROBLEMS) {
  test(`warns: ${warning.source}`, async (t) => {
    const seen: string[] = []
    const listener = ({ name, message }: Error) => name === 'FolkmootWarning' && seen.push(message)
    process.on('warning', listener)
    t.after(() => process.off('warning', listener))
    await cause(t)
    await eventually(
      () => `the warning, among ${seen}`,
      () => seen.some((message) => warning.test(message)),
    )
  })
}
