/**
 * Admission with real members: a module with a rule of its own, a refused join, and networks that
 * exclude the own address.
 */
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { Cluster } from 'folkmoot'
import { eventually } from '../helpers/eventually.ts'
import { temporaryFolder } from '../helpers/local.ts'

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
