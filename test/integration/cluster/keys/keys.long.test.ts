/**
 * Keys of running members: a cluster becomes encrypted and plain again, step by step and
 * without a restart.
 */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster, ClusterOptions, LocalKeys, Threads } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { plant } from '../../../support/faults/faults.ts'
import { addressOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { freshIp } from '../../../support/networks/addresses.ts'

const key = () => randomBytes(32).toString('base64')
const THREADS: Threads[] = ['none', 'one', 'per-actor', 'none', 'one']

const start = (t: TestContext, options: ClusterOptions) =>
  tolerantMember(t, { threads: 'per-actor', bind: `${freshIp()}:0`, ...options })

let ticks = 0

/** Every member sends an event to all others at once. */
async function traffic(pool: readonly Cluster[]): Promise<void> {
  await Promise.all(pool.map((cluster) => cluster.userEvent('tick', String(++ticks))))
  await sleep(50)
}

test('switches five members to encryption and back without a failure', async (t) => {
  const pool: Cluster[] = []
  const failures: string[] = []
  for (const [i, threads] of THREADS.entries()) {
    const cluster = await start(t, { nodeName: `m${i}`, threads, probeInterval: 300, probeTimeout: 200 })
    cluster.on('member-failed', ({ members }) => failures.push(...members.map(({ name }) => name)))
    if (i > 0) await cluster.join([addressOf(pool[0])])
    pool.push(cluster)
  }
  const round = async (change: LocalKeys) => {
    for (const cluster of pool) {
      await cluster.keys.setLocal(change)
      await traffic(pool)
    }
  }
  await round({ encryptionKeys: [key()], verifyIncoming: false, verifyOutgoing: false }).then(() => undefined)
  const shared = key()
  await round({ encryptionKeys: [shared], verifyIncoming: false, verifyOutgoing: false })
  await round({ verifyOutgoing: true })
  await round({ verifyIncoming: true })
  assert.equal((await pool[0].stats()).serf.encrypted, 'true')
  const stranger = await start(t, { nodeName: 'stranger', threads: 'none' })
  await assert.rejects(stranger.join([addressOf(pool[0])]), { code: 'ERR_JOIN_REFUSED' })
  const friend = await start(t, { nodeName: 'friend', threads: 'none', encryptionKeys: [shared] })
  await friend.join([addressOf(pool[0])])
  await eventually('all know the friend', () =>
    pool.every((cluster) => cluster.member('friend')?.status === 'alive'),
  )
  const refused = (await pool[1].stats()).detector['drop.decrypt'] ?? 0
  assert.equal(refused, 0, 'no member of the pool ever sent what another could not read')
  await friend.leave()
  await friend.shutdown()
  await round({ verifyIncoming: false })
  await round({ verifyOutgoing: false })
  await round({ encryptionKeys: [] })
  assert.equal((await pool[4].stats()).serf.encrypted, 'false')
  await stranger.join([addressOf(pool[0])])
  await eventually('all know each other', () =>
    pool.every((cluster) => cluster.members({ status: 'alive' }).length >= 5),
  )
  assert.deepEqual(failures, [])
})

test('keeps keys and their settings after a crash of the actors', async (t) => {
  const nodeName = `crash-keys-${process.pid}`
  const faults = plant(nodeName)
  const cluster = await start(t, { nodeName, threads: 'none' })
  const shared = key()
  await cluster.keys.setLocal({ encryptionKeys: [shared], verifyIncoming: false, verifyOutgoing: true })
  const restarted = new Promise((resolve) => cluster.once('restarted', resolve))
  faults.inject('gossip', 'throw')
  await restarted
  const strict = await start(t, { nodeName: 'strict', threads: 'none', encryptionKeys: [shared] })
  await strict.join([addressOf(cluster)])
  const plain = await start(t, { nodeName: 'plain', threads: 'none' })
  // The member accepts plain messages, but sends encrypted ones.
  await assert.rejects(plain.join([addressOf(cluster)]), { code: 'ERR_JOIN_REFUSED' })
  assert.equal((await cluster.stats()).gossip['drop.stream-unencrypted'] ?? 0, 0)
})

test('rejects invalid key changes, and changes nothing', async (t) => {
  const cluster = await start(t, { nodeName: 'alone', threads: 'none' })
  const bad: [object, object][] = [
    [{ encryptionKeys: ['short'] }, { code: 'ERR_INVALID_OPTION', option: 'encryptionKeys[0]' }],
    [{ verifyIncoming: 'yes' }, { code: 'ERR_INVALID_OPTION', option: 'verifyIncoming' }],
    [{ verifyIncomming: true }, { code: 'ERR_INVALID_ARGUMENT' }],
  ]
  for (const [change, error] of bad)
    await assert.rejects(async () => cluster.keys.setLocal(Object(change)), error)
  assert.equal((await cluster.stats()).serf.encrypted, 'false')
  await cluster.shutdown()
  await assert.rejects(cluster.keys.setLocal({ verifyIncoming: false }), { code: 'ERR_CLUSTER_CLOSED' })
})
