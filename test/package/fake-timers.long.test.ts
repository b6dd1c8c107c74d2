/**
 * Members of programs whose test runner has replaced timers and clocks by fakes that stand still.
 * They must meet, hear an event, answer a query and leave, whether the fakes came before the
 * library or after it.
 */
import assert from 'node:assert/strict'
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { bundlers, consumer, folderIn, hosts, run, withoutRegistry } from './installations.ts'

const skip = await withoutRegistry()

const MEET = `
async function meet(Cluster, threads, install = () => undefined) {
  const create = (nodeName) => Cluster.create({ nodeName, bind: '127.0.0.1:0', threads })
  const [one, two] = [await create('one'), await create('two')]
  install()
  await two.join(['127.0.0.1:' + one.localMember().port])
  const heard = new Promise((resolve) => two.once('user-event', resolve))
  await one.userEvent('deploy')
  const { name } = await heard
  two.on('query', (query) => query.respond('fine'))
  const { answers } = await one.query('health', '', { nodes: ['two'] }).finished
  const { told } = await two.leave()
  await Promise.all([one.shutdown(), two.shutdown()])
  return [name, ...answers.map(({ payload }) => new TextDecoder().decode(payload)), told].join()
}
const THREADS = ['none', 'one', 'per-actor']
`
const MET = 'deploy,fine,1'

/** A folder with the packed package, inside one with the tools. */
async function folderWith(t: TestContext, tools: string, files: Record<string, string>): Promise<string> {
  const folder = folderIn(t, tools, files)
  symlinkSync(join(await consumer(), 'node_modules'), join(folder, 'node_modules'))
  return folder
}

test('members join, query and leave under the fake timers of Sinon', { skip }, async (t) => {
  // As an ES module Sinon leaves the modules of Node alone.
  const program = `import { createRequire } from 'node:module'
const sinon = createRequire(import.meta.url)('sinon')
${MEET}
// Sinon also replaces process.nextTick, without which Node opens no socket in this thread.
const install = () => sinon.useFakeTimers({ toNotFake: ['nextTick'] })
const met = []
if (process.argv[2] === 'first') install()
const { Cluster } = await import('folkmoot')
for (const threads of THREADS) {
  met.push(await meet(Cluster, threads, process.argv[2] === 'first' ? undefined : install))
  if (process.argv[2] !== 'first') sinon.restore()
}
sinon.restore()
sinon.useFakeTimers()
met.push(await meet(Cluster, 'one'))
console.log(met.join(' '))
`
  const folder = await folderWith(t, await bundlers(), { 'main.mjs': program })
  for (const order of ['first', 'last'])
    assert.equal(
      (await run(process.execPath, [join(folder, 'main.mjs'), order], { timeout: 60_000 })).trim(),
      Array(4).fill(MET).join(' '),
      order,
    )
})

test('a request is answered under the fake timers of Sinon only with the real nextTick', {
  skip,
}, async (t) => {
  const program = `import { createRequire } from 'node:module'
import { Cluster } from 'folkmoot'
const sinon = createRequire(import.meta.url)('sinon')
const create = (nodeName) => Cluster.create({ nodeName, bind: '127.0.0.1:0' })
async function request(fakes, timeout) {
  const [one, two] = [await create('one'), await create('two')]
  await two.join(['127.0.0.1:' + one.localMember().port])
  one.subscribe('work', () => 'answered')
  const clock = sinon.useFakeTimers(fakes)
  const outcome = await two.request('one', 'work', '', { timeout }).then((reply) => reply.text(), () => 'failed')
  clock.runMicrotasks()
  clock.restore()
  await Promise.all([one.shutdown(), two.shutdown()])
  return outcome
}
console.log(await request({ toNotFake: ['nextTick'] }, 30_000), await request(undefined, 2_000))
`
  const folder = await folderWith(t, await bundlers(), { 'main.mjs': program })
  const output = await run(process.execPath, [join(folder, 'main.mjs')], { timeout: 60_000 })
  assert.equal(output.trim(), 'answered failed')
})

test('members join, query and leave under the fake timers of Jest', { skip }, async (t) => {
  const suite = `${MEET}
for (const options of [{}, { legacyFakeTimers: true }])
  for (const order of ['first', 'last'])
    for (const threads of THREADS)
      test([JSON.stringify(options), order, threads].join(' '), async () => {
        jest.resetModules()
        const install = () => jest.useFakeTimers(options)
        if (order === 'first') install()
        const { Cluster } = require('folkmoot')
        expect(await meet(Cluster, threads, install)).toBe('${MET}')
        jest.useRealTimers()
      }, 30000)
`
  const folder = folderIn(t, await consumer(), { 'package.json': '{}', 'pool.test.js': suite })
  const jest = join(await hosts(), 'node_modules', 'jest', 'bin', 'jest.js')
  const output = await run(process.execPath, [jest, '--rootDir', folder], { cwd: folder })
  assert.match(output, /12 passed, 12 total/)
})

test('members join, query and leave under the fake timers of Vitest', { skip }, async (t) => {
  const suite = `import { expect, test, vi } from 'vitest'
${MEET}
const METHODS = ['setTimeout', 'setInterval', 'setImmediate', 'Date', 'performance', 'queueMicrotask']
const install = (more = []) => vi.useFakeTimers({ toFake: [...METHODS, ...more] })
install()
const { Cluster } = await import('folkmoot')
for (const threads of THREADS)
  test('before and after, ' + threads, async () => {
    expect(await meet(Cluster, threads)).toBe('${MET}')
    vi.useRealTimers()
    expect(await meet(Cluster, threads, () => vi.useFakeTimers())).toBe('${MET}')
  })
test('without ticks', async () => {
  vi.useRealTimers()
  install(['nextTick'])
  expect(await meet(Cluster, 'one')).toBe('${MET}')
})
`
  const folder = await folderWith(t, await bundlers(), { 'two.test.js': suite })
  const vitest = join(await bundlers(), 'node_modules', 'vitest', 'vitest.mjs')
  const args = [vitest, 'run', '--pool=threads', '--testTimeout=30000']
  assert.match(await run(process.execPath, args, { cwd: folder }), /4 passed/)
})
