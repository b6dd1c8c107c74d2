/** The address that a member keeps in etcd. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Meeting } from '../../../../src/stores/etcd/meeting.ts'
import { type AskStore, fromBase64, textAt } from '../../../../src/stores/lead/requests.ts'

/** An etcd whose leases never expire. `addresses` has the value that was stored under each lease. */
function fakeEtcd(): { ask: AskStore; addresses: Map<string, string> } {
  const addresses = new Map<string, string>()
  let lastLease = 0
  const ask: AskStore = async ({ path, body }) => {
    if (path === '/v3/kv/put') addresses.set(textAt(body, 'lease'), fromBase64(textAt(body, 'value')))
    if (path === '/v3/lease/revoke') addresses.delete(textAt(body, 'ID'))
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
