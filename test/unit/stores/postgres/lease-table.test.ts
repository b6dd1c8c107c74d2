/** The renewal of a lease whose row another statement has locked. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Database } from '../../../../src/stores/postgres/database.ts'
import { LeaseTable } from '../../../../src/stores/postgres/lease-table.ts'
import { TableName } from '../../../../src/stores/postgres/table-name.ts'

const LEASE = { name: 'job', holder: 'one', ttl: 10_000, timeout: 1_000 }
const UPDATED = [{ place: '1', outcome: 'updated' }]
const LOCKED = [{ place: '1', outcome: 'locked' }]

for (const [row, responses, isRenewed] of [
  ['is updated', [UPDATED], true],
  ['belongs to another session', [[]], false],
  ['is locked for one batch', [LOCKED, UPDATED], true],
  ['stays locked, and is then updated', [LOCKED, LOCKED, [{}]], true],
  ['stays locked, and then belongs to another session', [LOCKED, LOCKED, []], false],
] as const)
  test(`a renewal ${isRenewed ? 'succeeds' : 'fails'} if its row ${row}`, async (t) => {
    const connect = () => Promise.reject(new Error('this test has no server'))
    const database = new Database({ totalCount: 0, waitingCount: 0, connect, on: () => undefined }, undefined)
    const left: (readonly unknown[])[] = [...responses]
    t.mock.method(database, 'ask', async () => left.shift() ?? assert.fail('one statement too many'))
    const table = new LeaseTable(database, new TableName('app', 'leases', undefined))
    assert.equal(await table.renew(LEASE), isRenewed)
    assert.deepEqual(left, [])
  })
