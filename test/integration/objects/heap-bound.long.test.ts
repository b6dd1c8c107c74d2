/** The bound on the memory of open objects counts the real size of a state, in a process with a small heap. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { programFolder } from '../../support/local.ts'

const START = `import { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'
const logger = { debug() {}, info() {}, warn() {}, error() {} }
const cluster = await Cluster.create({ bind: '127.0.0.1:0', threads: 'none', logger })
const opened = new WeakSet()
const pages = objects(cluster, 'pages', {
  idleTimeout: Infinity,
  initial: { text: '' },
  methods: {
    write(page, text) {
      page.text = text
      const isNewlyOpen = !opened.has(page)
      opened.add(page)
      return isNewlyOpen
    },
    length: (page) => page.text.length,
  },
})
`

async function outputOf(program: string): Promise<string> {
  const args = [
    '--max-old-space-size=256',
    '--input-type=module',
    '--eval',
    `${START}${program}\nawait cluster.shutdown()`,
  ]
  return (await promisify(execFile)(process.execPath, args, { cwd: programFolder() })).stdout.trim()
}

test('closes none of 100 texts of 100 kB, which fit the bound', async () => {
  const opens = await outputOf(`let opens = 0
for (const letter of 'abc')
  for (let i = 0; i < 100; i++) {
    opens += await pages.get('page' + i).write(letter.repeat(100_000))
    await new Promise((resolve) => setImmediate(resolve))
  }
console.log(opens)`)
  assert.equal(opens, '100')
})

test('refuses new keys before their states fill the heap, and keeps the earlier ones', async () => {
  const outcome = await outputOf(`let reason
for (let i = 0; i < 3_000 && reason === undefined; i++)
  await pages.get('page' + i).write(String(i).padEnd(200_000, '가')).catch((error) => (reason = error.reason))
console.log(reason, await pages.get('page0').length())`)
  assert.equal(outcome, 'full 200000')
})
