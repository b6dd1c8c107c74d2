/** Requests and messages that reach a member while its `Cluster.create()` is still running. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { type Cluster, type ClusterOptions, MemoryNetwork } from 'folkmoot'
import { eventually } from '../../support/eventually.ts'
import { addressOf, folderOf, LOAD_TOLERANT } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { SlowStart } from '../../support/slow-start.ts'
import { ENCRYPTIONS } from './members.ts'

/** Shorter than the timeout of a handshake, after which the caller would dial again. */
const IN_TIME = { timeout: 20_000 }
/** Large enough for its buffers to be freed after their delivery. */
const LARGE = 'x'.repeat(40_000)

interface Setup {
  caller?: ClusterOptions
  server: ClusterOptions
}

const SETUPS: Record<string, (t: TestContext) => Setup> = {
  'three threads': () => ({ server: { threads: 'per-actor' } }),
  'one thread': () => ({ server: { threads: 'one' } }),
  'no threads': () => ({ server: { threads: 'none' } }),
  'encryption keys': () => ({ caller: ENCRYPTIONS['with keys'], server: ENCRYPTIONS['with keys'] }),
  share: (t) => ({ server: { threads: 'one', share: folderOf(t) } }),
  'a custom transport': () => {
    const network = new MemoryNetwork()
    const at = (ip: string): ClusterOptions => ({ bind: `${ip}:7946`, transport: network.transport(ip) })
    return { caller: at('10.0.0.1'), server: at('10.0.0.2') }
  },
}

/**
 * Starts the member `server` up to the point where the caller lists it. A restart has the same
 * window, but its `member-restart` can replace the caller's link, and so hide one that is stuck.
 */
async function starting(t: TestContext, setup: Setup): Promise<{ caller: Cluster; start: SlowStart }> {
  const caller = await tolerantMember(t, { nodeName: 'caller', ...setup.caller })
  const options = { ...LOAD_TOLERANT, nodeName: 'server', bind: '127.0.0.1:0', threads: 'none' } as const
  const start = new SlowStart(t, { ...options, seeds: [addressOf(caller)], ...setup.server })
  await start.actorsRun
  await caller.waitFor({ name: 'server' }, 1)
  return { caller, start }
}

for (const [name, setupOf] of Object.entries(SETUPS)) {
  test(`handles what arrives during create() with ${name}`, async (t) => {
    const { caller, start } = await starting(t, setupOf(t))
    const response = caller.request('server', 'echo', 'early', IN_TIME)
    await eventually('the first bytes of the link', () => start.has('link-data'), { every: 5 })
    const published = caller.publish('news', LARGE, { name: 'server' })
    // A link writes in the turn after its input.
    await nextTurn()
    const server = await start.finish()
    const news: string[] = []
    server.subscribe('news', (message) => void news.push(message.text()))
    server.subscribe('echo', (message) => message.text())
    assert.equal((await response).text(), 'early')
    await published
    await eventually('the message', () => news.length > 0)
    assert.deepEqual(news, [LARGE])
  })
}

test('handles what arrives during create() in a process that attaches to a share', async (t) => {
  const options = {
    ...LOAD_TOLERANT,
    nodeName: 'server',
    bind: '127.0.0.1:0',
    threads: 'one',
    share: folderOf(t),
  } as const
  const caller = await tolerantMember(t, { nodeName: 'caller' })
  const host = await tolerantMember(t, options)
  await caller.join([addressOf(host)])
  host.subscribe('echo', () => 'host')
  await caller.request('server', 'echo', '', IN_TIME)
  const start = new SlowStart(t, options)
  let last = 0
  await eventually('a link to the new process', async () => {
    await caller.publish('news', `${++last}`, { name: 'server' })
    return start.has('link-data')
  })
  const attached = await start.finish()
  const news: string[] = []
  attached.subscribe('news', (message) => void news.push(message.text()))
  await eventually('the last message', () => news.includes(`${last}`), { within: IN_TIME.timeout })
})
