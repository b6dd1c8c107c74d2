/** Node.js, preloaded files and monitoring agents post messages of their own on the port of a thread. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { modulePath } from '../../../support/checkout.ts'
import { eventually } from '../../../support/eventually.ts'
import { folderOf } from '../../../support/local.ts'

const FOREIGN = JSON.stringify([
  { 'watch:import': ['file:///app.mjs'] },
  null,
  7,
  'text',
  { type: 'events' },
  { type: 'link-data', stream: 1 },
  { type: 'link-write', stream: 1 },
  { type: 'log', actor: 'gossip', level: 'error', message: 'forged' },
])
const POSTS = `import { parentPort } from 'node:worker_threads'
for (const message of ${FOREIGN}) parentPort.postMessage(message)`

/** A member that uses each kind of thread. */
const program = (
  before: string,
  options: string,
) => `import { Cluster } from '${pathToFileURL(modulePath('src/index.ts'))}'
${before}
const problem = (text) => console.log('PROBLEM', text)
const logger = { debug() {}, info() {}, warn: problem, error: problem }
const cluster = await Cluster.create({ nodeName: 'one', bind: '127.0.0.1:0', logger, ...${options} })
cluster.on('handler-failed', ({ error }) => problem(error))
cluster.handle('message', 'visit', { module: new URL('./handler.mjs', import.meta.url) })
await cluster.userEvent('hello', '')
const response = await cluster.request('one', 'visit', '', { timeout: 30_000 })
await cluster.shutdown()
console.log('RESULT', response.text())
`

async function assertWorks(t: TestContext, flags: string[], files: Record<string, string>): Promise<void> {
  const folder = folderOf(t)
  for (const [name, text] of Object.entries({ 'handler.mjs': `export default () => 'counted'`, ...files }))
    writeFileSync(join(folder, name), text)
  const child = spawn(process.execPath, [...flags, 'app.mjs'], { cwd: folder })
  const closed = once(child, 'close')
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk))
  try {
    await eventually(
      () => `the end of ${output}`,
      () => /RESULT.*\n|Error|ERR_/.test(output),
    )
  } finally {
    child.kill()
    await closed
  }
  assert.match(output, /RESULT counted/)
  // A busy machine can cause that one warning in any thread.
  assert.doesNotMatch(output, /PROBLEM(?! \S+: this process is short of CPU time)/)
}

for (const threads of ['per-actor', 'one']) {
  test(`runs under node --watch with threads: '${threads}'`, (t) =>
    assertWorks(t, ['--watch'], { 'app.mjs': program('', `{ threads: '${threads}' }`) }))

  test(`ignores what modules post from a thread with threads: '${threads}'`, (t) =>
    assertWorks(t, [], {
      'admit.mjs': `${POSTS}\nexport default { alive() {} }`,
      'handler.mjs': `${POSTS}\nexport default () => 'counted'`,
      'app.mjs': program(
        '',
        `{ threads: '${threads}', admit: { module: { url: import.meta.resolve('./admit.mjs') } } }`,
      ),
    }))

  test(`ignores what the application posts to a thread with threads: '${threads}'`, (t) => {
    const posts = `let count = ${threads === 'one' ? 1 : 3}
process.on('worker', (worker) => count-- > 0 && ${FOREIGN}.forEach((message) => worker.postMessage(message)))`
    return assertWorks(t, [], { 'app.mjs': program(posts, `{ threads: '${threads}' }`) })
  })
}
