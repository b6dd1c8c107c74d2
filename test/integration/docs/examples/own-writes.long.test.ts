/** In the production service and the cache of the manual, a client reads its own write, at any instance and without a pause. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { WITHOUT_POSTGRES } from '../../../support/servers/postgres-server.ts'
import { http, type Instance, put, skip, startInstances } from './instances.ts'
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
    }
  }
  await Promise.all(KEYS.map(client))
  assert.deepEqual(stale, [])
}

test('the production service', { skip: skip || WITHOUT_POSTGRES }, async (t) => {
  const clientOf = ({ url }: Instance): Client => ({
    write: (key, version) => put(`${url}/users/${key}`, { version }),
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
