/**
 * Snapshots of members and Serf agents, each continued by the other after a crash: known members
 * are found, and no event comes twice.
 */
import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { folderOf } from '../../../support/local.ts'
import { freePort, freshIp } from '../../../support/networks/addresses.ts'
import {
  addressOf,
  DETECTING,
  joinAgents,
  lightMember,
  listed,
  userEvents,
  WITH_SERF,
} from '../../../support/processes/pool.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'

const linesOf = (path: string) => (existsSync(path) ? readFileSync(path, 'utf8').trim().split('\n') : [])

describe('snapshots', WITH_SERF, () => {
  test('continues from the snapshot of a member in a Serf agent', async (t) => {
    const folder = folderOf(t)
    const [snapshotPath, received] = [join(folder, 'snapshot'), join(folder, 'heard')]
    const ip = freshIp()
    const bind = `${ip}:${await freePort(ip)}`
    const one = await SerfAgent.start(t, { name: 'one' })
    const member = await lightMember(t, { nodeName: 'folk', bind, snapshotPath, ...DETECTING })
    const gone = await lightMember(t, { nodeName: 'gone\nclock: 900' })
    await member.join([one.address, addressOf(gone)])
    await one.event('old', 'from before', { coalesce: false })
    await eventually('the snapshot knows of the event', () =>
      linesOf(snapshotPath).includes('event-clock: 1'),
    )
    await gone.shutdown()
    await listed(member, 'gone\nclock: 900', 'failed')
    await eventually('the snapshot remembers who failed', () =>
      linesOf(snapshotPath).some((line) => line.startsWith('# failed: gone%0A')),
    )
    await member.shutdown()
    const agent = await SerfAgent.start(t, {
      name: 'folk',
      bind,
      snapshot: snapshotPath,
      eventHandlers: [`user=echo $SERF_USER_EVENT >> ${received}`],
    })
    await agent.sees('one', 'alive')
    await one.sees('folk', 'alive')
    await one.event('new', '', { coalesce: false })
    await eventually('the new event', () => linesOf(received).includes('new'), { within: 60_000 })
    assert.deepEqual(linesOf(received), ['new'])
  })

  test('continues from the snapshot of a Serf agent', async (t) => {
    const folder = folderOf(t)
    const [snapshot, received] = [join(folder, 'snapshot'), join(folder, 'heard')]
    const one = await SerfAgent.start(t, { name: 'one' })
    const two = await SerfAgent.start(t, {
      name: 'two',
      snapshot,
      eventHandlers: [`user=echo $SERF_USER_EVENT >> ${received}`],
    })
    await two.join([one.address])
    await one.event('old', 'from before', { coalesce: false })
    await eventually('the agent heard the event', () => linesOf(received).includes('old'))
    // The agent writes its buffer when a new event comes after half a second.
    const isWritten = async () => {
      await one.event('flush', '', { coalesce: false })
      return linesOf(snapshot).includes('event-clock: 1')
    }
    await eventually('the agent writes its snapshot', isWritten, { every: 700 })
    await two.kill()
    const member = await lightMember(t, { nodeName: 'two', bind: two.address, snapshotPath: snapshot })
    const seen: string[] = []
    member.on('user-event', ({ name }) => seen.push(name))
    await listed(member, 'one', 'alive')
    await one.sees('two', 'alive')
    await one.event('new', '', { coalesce: false })
    await eventually('the new event', () => seen.includes('new'), { within: 60_000 })
    // Only events that the agent has written to the file cannot come again.
    assert.ok(!seen.includes('old'), `seen again: ${seen}`)
  })

  test('receives each event once across a restart, also those sent meanwhile', async (t) => {
    const ip = freshIp()
    const bind = `${ip}:${await freePort(ip)}`
    const options = { nodeName: 'folk', bind, snapshotPath: join(folderOf(t), 'snapshot') }
    const agent = await SerfAgent.start(t, { name: 'agent' })
    const peer = await lightMember(t, { nodeName: 'peer' })
    await joinAgents(peer, [agent])
    const peerEvents = userEvents(peer)
    const received: string[] = []
    const start = async () => {
      const member = await lightMember(t, { ...options, pushPullInterval: 1_000 })
      member.on('user-event', ({ name }) => received.push(name))
      return member
    }
    const send = async (when: string) => {
      await agent.event(`agent-${when}`, '', { coalesce: false })
      await peer.userEvent(`peer-${when}`, '')
    }
    const receives = (count: number) =>
      eventually(
        () => `${count} events, not ${received}`,
        () => received.length >= count,
        { within: 60_000 },
      )
    const first = await start()
    await joinAgents(first, [agent])
    await send('before')
    await receives(2)
    await first.shutdown()
    // The snapshot excludes events up to its Lamport time, which both senders must have passed.
    await agent.prints('user-event: peer-before')
    await eventually('the peer has passed it', () => peerEvents.includes('agent-before'))
    await send('meanwhile')
    await start()
    await send('after')
    await receives(6)
    const expected = ['before', 'meanwhile', 'after'].flatMap((when) => [`agent-${when}`, `peer-${when}`])
    assert.deepEqual(received.sort(), expected.sort())
  })

  test('stays away after a leave unless it is set to rejoin', async (t) => {
    const folder = folderOf(t)
    const one = await SerfAgent.start(t, { name: 'one' })
    const leaveAndRestart = async (nodeName: string, rejoinAfterLeave: boolean) => {
      const options = { nodeName, snapshotPath: join(folder, nodeName), rejoinAfterLeave }
      const first = await lightMember(t, options)
      await joinAgents(first, [one])
      await first.leave()
      await first.shutdown()
      await one.sees(nodeName, 'left')
      return lightMember(t, options)
    }
    const away = await leaveAndRestart('away', false)
    // The second member starts later, so the first one has had more time to rejoin.
    await leaveAndRestart('back', true)
    await one.sees('back', 'alive')
    assert.equal(away.memberCount, 1)
  })
})

test('a restarted member brings the query clock of an agent up to date', {
  skip: WITH_SERF.skip,
}, async (t) => {
  const agent = await SerfAgent.start(t, { name: 'agent', profile: 'wan' })
  const first = await lightMember(t, { nodeName: 'web' })
  await joinAgents(first, [agent])
  const bind = addressOf(first)
  await first.shutdown()
  // The snapshot lists no member, so no rejoin exchanges the clocks.
  const snapshotPath = join(folderOf(t), 'snapshot')
  writeFileSync(snapshotPath, 'query-clock: 500\n')
  const web = await lightMember(t, { nodeName: 'web', bind, snapshotPath, pushPullInterval: 0 })
  const times: number[] = []
  web.on('query', ({ lamportTime }) => times.push(lamportTime))
  await eventually('a query of the agent is handled', async () => {
    await agent.query('-timeout=1s', 'uptime')
    return times.length > 0
  })
  assert.equal(times[0], 501)
  assert.doesNotMatch(agent.output, /\[(WARN|ERR)\] serf/)
})
