/** The address that a member keeps in etcd, and those that it joins. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Meeting } from '../../../../src/stores/etcd/meeting.ts'
import { type AskStore, fromBase64, textAt, toBase64 } from '../../../../src/stores/lead/requests.ts'
import { SeededRandom } from '../../../../src/util/random.ts'

/** An etcd whose leases never expire. `addresses` has the value that was stored under each lease. */
function fakeEtcd(): { ask: AskStore; addresses: Map<string, string> } {
  const addresses = new Map<string, string>()
  let lastLease = 0
  const ask: AskStore = async ({ path, body }) => {
    if (path === '/v3/kv/put') addresses.set(textAt(body, 'lease'), fromBase64(textAt(body, 'value')))
    if (path === '/v3/lease/revoke') addresses.delete(textAt(body, 'ID'))
    if (path === '/v3/kv/range') {
      const kvs = [...addresses.values()].map((address) => ({ value: toBase64(address) }))
      return { status: 200, body: { kvs }, index: 0 }
    }
    const fields = path === '/v3/lease/grant' ? { ID: String(++lastLease) } : { result: { TTL: '30' } }
    return { status: 200, body: fields, index: 0 }
  }
  return { ask, addresses }
}

test('a member that has moved replaces its address at the next renewal', async () => {
  const { ask, addresses } = fakeEtcd()
  const ending = new AbortController()
  let address = '127.0.0.1:7946'
  const meeting = new Meeting({
    ask,
    clusterName: 'shop',
    ending: ending.signal,
    random: () => 0,
    logger: undefined,
    member: {
      name: 'one',
      address: () => address,
      alive: () => new Map([[address, 'one']]),
      join: async () => undefined,
    },
  })
  const stored: string[][] = []
  /** Each pause notes what etcd has. The member moves during the first one, and leaves during the second. */
  const sleep = async () => {
    address = '127.0.0.2:7946'
    if (stored.push([...addresses.values()]) === 2) ending.abort()
  }
  const clock = { now: () => 0, sleep }
  await meeting.meet(clock, ending.signal)
  await meeting.keep(clock)
  assert.deepEqual(stored, [['127.0.0.1:7946'], ['127.0.0.2:7946']])
})

test('members that start together join different samples of 16 registered addresses', async () => {
  const { ask, addresses } = fakeEtcd()
  for (let host = 10; host < 50; host++) addresses.set(`lease ${host}`, `127.0.0.${host}:7946`)
  const sampleOf = async (seed: number) => {
    const random = new SeededRandom(seed)
    const joined: string[] = []
    const { signal } = new AbortController()
    const member = {
      name: 'one',
      address: () => '127.0.0.1:7946',
      alive: () => new Map([['127.0.0.1:7946', 'one']]),
      join: async (sample: readonly string[]) => joined.push(...sample),
    }
    const options = { ask, clusterName: 'shop', ending: signal, logger: undefined, member }
    const meeting = new Meeting({ ...options, random: () => random.below(1_000) / 1_000 })
    await meeting.meet({ now: () => 0, sleep: async () => undefined }, signal)
    return joined.sort()
  }
  const [first, second] = [await sampleOf(1), await sampleOf(2)]
  assert.deepEqual([new Set(first).size, new Set(second).size], [16, 16])
  assert.notDeepEqual(first, second)
  assert.ok(![...first, ...second].includes('127.0.0.1:7946'))
})
