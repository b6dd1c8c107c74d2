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
/** The euro sign makes a text take two bytes for each character. */
const SORTS = {
  records: (index) => Array.from({ length: 200 }, (_, i) => ({ id: i, name: '€ ' + String(index).padEnd(26, 'x') })),
  Korean: (index) => String(index).padEnd(10_000, '가'),
  fractions: (index) => ['€', Array.from({ length: 2_000 }, (_, i) => index + 1 / (i + 3))],
  escapes: (index) => ('€' + index).padEnd(10_000, '\\0'),
  annotations: (index) => ({ [('€' + index).padEnd(5_000, 'k')]: new Array(50).fill(undefined) }),
}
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
    writeAndThrow(page, text) {
      page.text = text
      throw new RangeError('half done')
    },
    read: (page) => page,
    fill: (page, sort, index) => void (page.text = SORTS[sort](index)),
    issue: (page, count) => void (page.codes = Array.from({ length: count }, () => crypto.randomUUID())),
  },
})
const usedBytes = () => (gc(), process.memoryUsage().heapUsed)
`

/** `before` runs before the member starts. */
async function outputOf(program: string, flag = '--max-old-space-size=256', before = ''): Promise<string> {
  const source = `${before}\n${START}${program}\nawait cluster.shutdown()`
  const args = [flag, '--expose-gc', '--input-type=module', '--eval', source]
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

for (const method of ['write', 'writeAndThrow'])
  test(`keeps nothing of texts of 9 MB whose ${method}() has failed`, async () => {
    const output = await outputOf(`const text = 'x'.repeat(9_000_000)
const write = (i) => pages.get('page' + i, { timeout: 120_000 }).${method}(text).then(() => process.exit(1), () => {})
await write(0)
const before = usedBytes()
for (let i = 1; i <= 8; i++) await write(i)
console.log(usedBytes() - before)`)
    assert.ok(Number(output) < 2 * 9_000_000, `the heap has grown by ${output} bytes`)
  })

test('keeps the texts that a method has made at about their length', async () => {
  const output = await outputOf(`await pages.get('first').issue(1)
const before = usedBytes()
for (let i = 0; i < 50; i++) await pages.get('page' + i).issue(1_000)
console.log((usedBytes() - before) / 50_000)`)
  // In its pieces, an ID takes about 450 bytes.
  assert.ok(Number(output) < 150, `an ID of 36 characters takes ${output} bytes`)
})

test('adds at most 21 KiB to a state of 10 KiB that is read again and again', async () => {
  const output = await outputOf(`const each = async (call) => {
  for (let i = 0; i < 500; i++) await call(pages.get('page' + i), i)
}
await each((page, i) => page.fill('records', i).then(page.read))
const [before, { length }] = [usedBytes(), JSON.stringify(await pages.get('page0').read())]
await each((page) => page.read().then(() => page.read()))
console.log(length, (usedBytes() - before) / 500)`)
  const [length, added] = output.split(' ').map(Number)
  assert.ok(length > 9_500 && length <= 10_240, `a state has ${length} characters`)
  assert.ok(added > length && added <= 21 * 1_024, `reads have added ${added} bytes to a state`)
})

test('closes none of the states that fill three quarters of the bound, when it keeps their texts', async () => {
  const opens = await outputOf(`let opens = 0
for (let round = 0; round < 2; round++)
  for (let i = 0; i < 125; i++) {
    const page = pages.get('page' + i)
    opens += await page.write('x'.repeat(100_000))
    for (let read = 0; read < 3; read++) await page.read()
    await new Promise((resolve) => setImmediate(resolve))
  }
console.log(opens)`)
  assert.equal(opens, '125')
})

/** The states of all but the last sort exceed the bound on open objects. The texts of that one exceed the heap. */
const COUNTS = { records: 500, Korean: 500, fractions: 500, escapes: 500, annotations: 140 }

for (const [sort, count] of Object.entries(COUNTS))
  test(`survives repeated reads of all its states in a small heap, with ${sort}`, async () => {
    // It ends without a shutdown, which encodes all states at once, whether they were read or not.
    const program = `let reads = 0
for (let i = 0; i < ${count}; i++) {
  const page = pages.get('page' + i)
  await page.fill('${sort}', i)
  for (let read = 0; read < 3; read++) await page.read().then(() => reads++)
  await new Promise((resolve) => setImmediate(resolve))
}
console.log(reads)
process.exit()`
    assert.equal(await outputOf(program, '--max-old-space-size=64'), String(3 * count))
  })

for (const { setting, flag, before, limit } of [
  {
    setting: 'a small heap',
    flag: '--max-old-space-size=64',
    limit: /--max-old-space-size, which is (64) MiB/,
  },
  {
    setting: 'a container that is smaller than the heap',
    flag: '--max-old-space-size=4096',
    before: 'process.constrainedMemory = () => 128 * 2 ** 20',
    limit: /container.*, which is (128) MiB/,
  },
  {
    setting: 'a flag that was set too late for V8',
    flag: '--max-heap-size=200',
    before: "process.env.NODE_OPTIONS = '--max-old-space-size=4096'",
    limit: /V8's heap limit.*, which is (\d{3}) MiB/,
  },
])
  test(`refuses new keys at a quarter of the least limit, and names it, with ${setting}`, async () => {
    const program = `let count = 0
try {
  for (; count < 500; count++) await pages.get('page' + count).write('x'.repeat(2 ** 18))
} catch ({ reason, message }) {
  console.log(JSON.stringify({ mebibytes: count / 4, reason, message }))
}`
    const { mebibytes, reason, message } = JSON.parse((await outputOf(program, flag, before)) || '{}')
    assert.equal(reason, 'full')
    // The open objects have a further sixteenth.
    const share = mebibytes / Number(limit.exec(message)?.[1] ?? assert.fail(message))
    assert.ok(share >= 1 / 4 && share < 3 / 8, `the states take ${share} of the limit`)
  })
