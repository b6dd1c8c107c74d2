/** Links that are in use behind a proxy with an idle timeout. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from 'folkmoot'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { MemberProxy } from '../../support/networks/member-proxy.ts'
import { PATIENT } from './members.ts'

const IDLE_TIMEOUT_MS = 20_000
const MARGIN_MS = 2_000

const outcomeOf = (caller: Cluster, topic: string): Promise<string> =>
  caller.request('server', topic, '', PATIENT).then(() => 'answered', String)

const pathsOf = (caller: Cluster): string[] => caller.links().map(({ path }) => path)

async function moveToDirectConnection(caller: Cluster): Promise<void> {
  const isDirect = async () => {
    assert.equal(await outcomeOf(caller, 'echo'), 'answered')
    return pathsOf(caller).includes('direct')
  }
  await eventually('the link has a direct connection', isDirect, { every: 0 })
}

test('a link in use survives an idle timeout of 20 s', async (t) => {
  const proxy = await MemberProxy.start(t, IDLE_TIMEOUT_MS)
  const server = await tolerantMember(t, { nodeName: 'server', ...proxy.options })
  const gate = new AbortController()
  const opened = new Promise((resolve) => gate.signal.addEventListener('abort', () => resolve('')))
  let held = 0
  server.subscribe('echo', () => undefined)
  server.subscribe('work', () => sleep(50))
  server.subscribe('hold', () => {
    held += 1
    return opened
  })
  const [busy, quietDirect, quietRelayed] = await Promise.all(
    ['busy', 'quiet-direct', 'quiet-relayed'].map(async (nodeName) => {
      const caller = await tolerantMember(t, { nodeName })
      await caller.join([addressOf(server)])
      return caller
    }),
  )
  for (const caller of [busy, quietDirect]) await moveToDirectConnection(caller)
  const [direct, relayed] = [quietDirect, quietRelayed].map((caller) => outcomeOf(caller, 'hold'))
  await eventually('both long handlers run', () => held === 2)
  assert.deepEqual(pathsOf(quietRelayed), ['relayed'])

  // The requests overlap, so that one is pending whenever the link breaks.
  const outcomes: Promise<string>[] = []
  const traffic = setInterval(() => outcomes.push(outcomeOf(busy, 'work')), 20)
  outcomes.push(outcomeOf(busy, 'hold'))
  await sleep(IDLE_TIMEOUT_MS + MARGIN_MS)
  clearInterval(traffic)
  gate.abort()

  await t.test('while it is busy', async () =>
    assert.deepEqual([...new Set(await Promise.all(outcomes))], ['answered']),
  )
  await t.test('while a handler runs, on a direct connection', async () =>
    assert.equal(await direct, 'answered'),
  )
  await t.test('while a handler runs, on a relayed connection', async () =>
    assert.equal(await relayed, 'answered'),
  )
})
