/** In each cache of the manual, a client reads its own write, at any instance and without a pause. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { addressOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { blockWith } from '../pages.ts'
import { http, type Instance, skip, startInstances } from './instances.ts'
import { startProduction } from './programs.ts'

const KEYS = ['a', 'b', 'c', 'd', 'e']
const VERSIONS = 30

interface Client {
  write(key: string, version: number): Promise<unknown>
  read(key: string): Promise<number>
}

/** Each key has a client of its own, which writes at one instance and reads at the next. */
async function assertReadsOwnWrites(instances: readonly Client[]): Promise<void> {
  const at = (version: number) => instances[version % instances.length]
  const stale: string[] = []
  const client = async (key: string) => {
    for (let version = 1; version <= VERSIONS; version++) {
      await at(version).write(key, version)
      const read = await at(version + 1).read(key)
      if (read !== version) stale.push(`${key}: ${read} instead of ${version}`)
      // An instance that caches for itself now has this version too.
      await at(version + 2).read(key)
    }
  }
  await Promise.all(KEYS.map(client))
  assert.deepEqual(stale, [])
}

test('the production service', { skip }, async (t) => {
  const headers = { 'content-type': 'application/json' }
  const clientOf = ({ url }: Instance): Client => ({
    write: async (key, version) => {
      const response = await fetch(`${url}/users/${key}`, {
        method: 'PUT',
        headers,
        body: JSON.stringify({ version }),
      })
      assert.equal(response.status, 200, await response.text())
    },
    read: async (key) => JSON.parse(await http('GET', `${url}/users/${key}`)).version,
  })
  await assertReadsOwnWrites((await startProduction(t, 3)).map(clientOf))
})

test('cache.mjs', { skip }, async (t) => {
  const clientOf = ({ url }: Instance): Client => ({
    write: (key, version) => http('PUT', `${url}/${key}?value=${version}`),
    read: async (key) => Number(await http('GET', `${url}/${key}`)),
  })
  await assertReadsOwnWrites((await startInstances(t, 'cache')).map(clientOf))
})

test('the cache that each member keeps for itself', async (t) => {
  const code = blockWith('docs/guide/members-and-events.md', 'cache.clear()')
  const start = new Function('cluster', `${code}\nreturn { cache, invalidate }`)
  const members = await Promise.all(
    ['one', 'two', 'three'].map((nodeName) =>
      tolerantMember(t, { nodeName, tags: { role: 'web' }, threads: 'one' }),
    ),
  )
  const database = new Map<string, number>()
  const clients = members.map((member): Client => {
    const { cache, invalidate } = start(member)
    return {
      write: (key, version) => database.set(key, version) && invalidate(key),
      read: async (key) => cache.get(key) ?? cache.set(key, database.get(key)).get(key),
    }
  })
  for (const member of members.slice(1)) await member.join([addressOf(members[0])])
  await Promise.all(members.map((member) => member.waitFor({}, members.length)))
  await assertReadsOwnWrites(clients)
})
