/** Quick restarts of real processes whose only seed is a Serf agent, which keeps no process IDs. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { LOAD_TOLERANT } from '../../../support/local.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { lightMember, REPEATING } from '../../../support/processes/pool.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { SharingProcess } from '../../../support/processes/sharing-process.ts'
import { PREVIOUS_RELEASE, releasedFolder, withoutReleased } from '../../../support/released.ts'

const OPTIONS = { ...LOAD_TOLERANT, ...REPEATING, threads: 'none', restartGrace: 30_000 } as const

test(`reports an upgrade and a restart with unchanged tags, beside an agent and a member of ${PREVIOUS_RELEASE}`, {
  skip: withoutSerf || withoutReleased,
}, async (t) => {
  const released = { entry: join(releasedFolder(), 'lib', 'index.js') }
  const agent = await SerfAgent.start(t, { name: 'agent' })
  const common = { ...OPTIONS, seeds: [agent.address] }
  const web = { ...common, nodeName: 'web', bind: `${freshIp()}:7946` }
  const [old, first, ...later] = await Promise.all([
    SharingProcess.start(t, { ...common, nodeName: 'old', bind: `${freshIp()}:0` }, released),
    SharingProcess.start(t, web, released),
    SharingProcess.fork(t),
    SharingProcess.fork(t),
  ])
  await agent.sees('web', 'alive')
  const observer = await lightMember(t, { ...common, nodeName: 'observer' })
  // A member is listed before its join is emitted, and the resync of that join is no report of a restart.
  await new Promise((resolve) =>
    observer.on('member-join', ({ members }) => {
      if (members.some(({ name }) => name === 'web')) observer.once('resync', resolve)
    }),
  )
  await eventually('the old member lists all', async () => (await old.call('members')).length === 4)
  const events: string[] = []
  observer.on('member-restart', ({ name }) => events.push(`restart ${name}`))
  observer.on('resync', ({ members, causes }) => members?.includes('web') && events.push(`resync ${causes}`))

  let running = first
  for (const next of later) {
    events.length = 0
    await running.kill()
    await next.call('start', web)
    running = next
    await eventually('the report', () => events.some((event) => event.startsWith('resync')))
    // Once the old member has the new incarnation, gossip has had its time to repeat it.
    const { incarnation } = observer.member('web') ?? assert.fail()
    await eventually('the incarnation', async () => (await old.call('incarnationOf', 'web')) === incarnation)
    assert.deepEqual(events, ['restart web', 'resync member-restart'])
  }
  await agent.sees('web', 'alive')
  assert.deepEqual([await agent.failures(), agent.conflicts], [[], []])
})
