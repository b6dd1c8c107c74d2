/**
 * Admission with real members: a module with a rule of its own, a refused join, and networks that
 * exclude the own address.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { Cluster, type ClusterOptions } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, LOAD_TOLERANT, temporaryFolder } from '../../../support/local.ts'

async function writeModule(text: string): Promise<string> {
  const file = join(temporaryFolder('folkmoot-'), 'rules.mjs')
  await writeFile(file, text)
  return pathToFileURL(file).href
}

for (const threads of ['per-actor', 'none'] as const) {
  test(`reports why a join was refused by a module (threads: ${threads})`, async () => {
    const url = await writeModule(`export const rules = {
      merge: (members) => (members.some(({ name }) => name === 'banned') ? 'banned since yesterday' : undefined),
      alive: ({ name }) => (name === 'banned' ? 'banned since yesterday' : undefined),
    }`)
    await using banned = await Cluster.create({ nodeName: 'banned', bind: '127.0.0.1:0', threads: 'none' })
    await using strict = await Cluster.create({
      nodeName: 'strict',
      bind: '127.0.0.1:0',
      threads,
      admit: { module: { url, export: 'rules' } },
    })
    const { address, port } = banned.localMember()
    await assert.rejects(strict.join([`${address}:${port}`]), {
      code: 'ERR_JOIN_REFUSED',
      reason: 'rule',
      message: /banned since yesterday/,
    })
    assert.deepEqual(
      strict.members().map(({ name }) => name),
      ['strict'],
    )
    const refused: string[] = []
    strict.on('member-refused', ({ name }) => refused.push(name))
    const own = strict.localMember()
    await assert.rejects(banned.join([`${own.address}:${own.port}`]), {
      code: 'ERR_JOIN_REFUSED',
      reason: 'rule',
    })
    await eventually('the notice', () => refused.length > 0)
    assert.deepEqual(new Set(refused), new Set(['banned']))
    assert.equal(strict.memberCount, 1)
  })
}

test('rejects create() for a missing module or a forbidden own address', async () => {
  const url = await writeModule('export const nothing = 1')
  await assert.rejects(Cluster.create({ bind: '127.0.0.1:0', nodeName: 'a', admit: { module: { url } } }), {
    code: 'ERR_INVALID_OPTION',
    message: /admit\.module/,
  })
  await assert.rejects(Cluster.create({ bind: '127.0.0.1:0', nodeName: 'a', cidrsAllowed: ['10.0.0.0/8'] }), {
    code: 'ERR_INVALID_OPTION',
    message: /127\.0\.0\.1/,
  })
})

const start = (nodeName: string, options: ClusterOptions = {}) =>
  Cluster.create({
    ...LOAD_TOLERANT,
    bind: '127.0.0.1:0',
    threads: 'none',
    leavePropagateDelay: 0,
    nodeName,
    ...options,
  })

test('serves a member that has left, but not a refused process that returns with its name', async () => {
  const warnings: string[] = []
  const logger = { ...console, debug() {}, info() {}, warn: (line: string) => void warnings.push(line) }
  const tags = { env: 'prod' }
  await using strict = await start('strict', { admit: { tags }, tags, logger })
  await using friend = await start('friend', { tags })
  await using first = await start('web', { tags })
  const served: string[] = []
  strict.subscribe('write', (message) => void served.push(message.text()))
  await friend.join([addressOf(strict)])
  await first.join([addressOf(strict)])
  await first.leave()
  await strict.waitFor({ name: 'web', status: 'left' }, 1)
  await first.request('strict', 'write', 'finishing', { timeout: 30_000 })
  await first.shutdown()

  const refused = once(strict, 'member-refused')
  await using again = await start('web', { tags: { env: 'staging' } })
  await again.join([addressOf(friend)])
  await refused
  await eventually('a warning, or a second call', async () => {
    await again.request('strict', 'write', 'refused', { timeout: 500 }).catch(() => undefined)
    return served.length > 1 || warnings.some((line) => /link of "web" from 127.0.0.1 was refused/.test(line))
  })
  assert.deepEqual(served, ['finishing'])
})

test('a link leaves from the bound address, which cidrsAllowed accepts', async () => {
  const cidrsAllowed = ['127.0.5.0/24']
  await using a = await start('a', { cidrsAllowed, bind: '127.0.5.1:0' })
  await using b = await start('b', { cidrsAllowed, bind: '127.0.5.2:0' })
  b.subscribe('echo', ({ payload }) => payload)
  await a.join([addressOf(b)])
  assert.equal((await a.request('b', 'echo', 'hello')).text(), 'hello')
})
