/** With `share`, a key stays with its process for as long as that runs. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { type Cluster, RequestFailed } from 'folkmoot'
import { eventually } from '../../support/eventually.ts'
import { addressOf, folderOf, LOAD_TOLERANT } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { MessagingProcess } from '../../support/processes/messaging-process.ts'
import { PATIENT } from './members.ts'

/** Longer than the time in which a take-over waits for a process, and a caller for a new link. */
const BLOCK_MS = 7_000
const NAMES = ['host', 'blocked', 'next']

/** A caller, a share of three processes, and a key that belongs to the second one. */
async function scene(t: TestContext) {
  const caller = await tolerantMember(t, { nodeName: 'caller', restartGrace: 3_600_000 })
  const options = { ...LOAD_TOLERANT, nodeName: 'shared', share: folderOf(t, 'share-') }
  const processes = NAMES.map(() => new MessagingProcess())
  const [host, blocked] = processes
  t.after(() => Promise.all(processes.map((one) => one.kill())))
  for (const [i, one] of processes.entries()) {
    await one.start(options, ...(i === 0 ? [addressOf(caller)] : []))
    for (const topic of [NAMES[i], 'who']) await one.call('subscribe', topic, NAMES[i])
  }
  await caller.waitFor({}, 2)

  const replyOn = (topic: string) => caller.request('shared', topic, '', PATIENT).catch(() => undefined)
  for (const name of NAMES) await eventually(name, () => replyOn(name))
  /** The name of the process that has served the key, or how the request has failed. */
  const serverOf = (key: string, from: Cluster = caller) =>
    from.request('shared', 'who', '', { ...PATIENT, key }).then(
      (reply) => reply.text(),
      (error: unknown) => (error instanceof RequestFailed && !error.mayHaveRun ? 'not run' : String(error)),
    )
  let keys = 0
  const key = await eventually(
    'a key of the process',
    async () => (await serverOf(`key ${++keys}`)) === 'blocked' && `key ${keys}`,
    { every: 0 },
  )
  return { caller, host, blocked, key, replyOn, serverOf }
}

test('no other process serves the key of a blocked one after the host process has shut down', async (t) => {
  const { host, blocked, key, replyOn, serverOf } = await scene(t)
  const unblock = await blocked.block()
  const unblockAt = performance.now() + BLOCK_MS
  const outcomes: Promise<string>[] = []
  const traffic = setInterval(() => outcomes.push(serverOf(key)), 100)
  t.after(() => clearInterval(traffic))
  await host.call('shutdown')
  await eventually('the next process has taken over', () => replyOn('next'))
  // Earlier requests may have been sent on the link that has ended with the host process.
  const beforeTakeOver = outcomes.length
  await eventually(
    'requests during the block',
    () => performance.now() > unblockAt && outcomes.length > beforeTakeOver + 40,
  )
  unblock()
  await eventually('the process serves its key again', async () => (await serverOf(key)) === 'blocked')
  clearInterval(traffic)

  const servers = await Promise.all(outcomes)
  const strays = servers.filter((server) => server === 'host' || server === 'next')
  assert.equal(strays.length, 0, `another process has served ${strays.length} of ${servers.length} requests`)
  for (const server of servers.slice(beforeTakeOver)) assert.match(server, /^(blocked|not run)$/)
  assert.equal(await serverOf(key), 'blocked')
})

test('no other process serves the key of a blocked one for a new caller', async (t) => {
  const { caller, blocked, key, serverOf } = await scene(t)
  const newcomer = await tolerantMember(t, { nodeName: 'newcomer' })
  await newcomer.join([addressOf(caller)])
  await newcomer.waitFor({ name: 'shared' }, 1)
  const unblock = await blocked.block()
  const outcome = serverOf(key, newcomer)
  // Requests are assigned to processes in their order, so the first one has its process by then.
  await newcomer.request('shared', 'next', '', PATIENT)
  unblock()
  assert.match(await outcome, /^(blocked|not run)$/)
})

test('requestOwner() sends the requests for a key to one process of its owner', async (t) => {
  const { caller, key } = await scene(t)
  const serverOf = async (ownedKey: string, options = {}) =>
    (
      await caller.requestOwner(ownedKey, 'who', '', { tags: {}, ...PATIENT, name: 'shared', ...options })
    ).text()
  for (const _ of NAMES) assert.equal(await serverOf(key), 'blocked')
  for (const name of NAMES) assert.equal(await serverOf(name, { key }), 'blocked')
})
