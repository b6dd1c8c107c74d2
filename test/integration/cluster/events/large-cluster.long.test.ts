/** User events among 36 members on real sockets, beside the previous release and a Serf agent. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Cluster } from 'folkmoot'
import { EventRecorder } from '../../../support/event-recorder.ts'
import { eventually } from '../../../support/eventually.ts'
import { CuttableNetwork } from '../../../support/large/cuttable-network.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { PREVIOUS_RELEASE, releasedLibrary, withoutReleased } from '../../../support/released.ts'
import { EventRule } from '../../../support/simulated/event-rule.ts'

const MEMBERS = 36
const WAIT = { within: 60_000, every: 250 }

interface Member {
  readonly cluster: Cluster
  readonly recorder: EventRecorder
  readonly network: CuttableNetwork
  readonly ip: string
  readonly address: string
}

/** The members take turns among these versions. */
async function startCluster(t: TestContext, versions: readonly (typeof Cluster)[]) {
  const rule = new EventRule()
  const members: Member[] = []
  const counts = { delivered: 0, lost: 0 }
  for (let i = 0; i < MEMBERS; i++) {
    const [nodeName, ip, network] = [`m${i}`, freshIp(), new CuttableNetwork()]
    const cluster = await versions[i % versions.length].create({
      ...{ nodeName, bind: `${ip}:0`, threads: 'none', transport: network.transport(ip) },
      ...{ profile: 'lan', suspicionMult: 100, trustedNetwork: true },
    })
    t.after(() => cluster.shutdown())
    const recorder = new EventRecorder(cluster, {
      process: nodeName,
      add(record) {
        rule.add(record)
        if (record.type === 'delivered' || record.type === 'lost')
          counts[record.type] += record.type === 'lost' ? record.count : 1
      },
    })
    members.push({ cluster, recorder, network, ip, address: `${ip}:${cluster.localMember().port}` })
    if (i > 0) await cluster.join([members[0].address])
  }
  const converge = (size: number) =>
    eventually(
      `all members list ${size}`,
      () => members.every(({ cluster }) => cluster.members({ status: 'alive' }).length === size),
      WAIT,
    )
  const judge = async (events: number) => {
    const goal = () => `${events * MEMBERS} deliveries, after ${JSON.stringify(counts)}`
    await eventually(goal, () => counts.delivered + counts.lost >= events * MEMBERS, WAIT)
    assert.deepEqual(rule.violations(), [])
    assert.equal(counts.delivered + counts.lost, events * MEMBERS)
    // On a saturated thread, a repair through relays can time out. The guarantee then asks for a report.
    assert.ok(counts.lost < events, goal())
  }
  await converge(MEMBERS)
  return { members, converge, judge }
}

function send({ recorder }: Member, name: string, count: number): Promise<boolean[]> {
  return Promise.all(Array.from({ length: count }, () => recorder.send(name)))
}

test(`delivers events beside ${PREVIOUS_RELEASE}, also across broken pairs`, {
  skip: withoutReleased,
}, async (t) => {
  const released: typeof import('folkmoot') = await import(releasedLibrary())
  const { members, judge } = await startCluster(t, [Cluster, released.Cluster])
  const [sender, oldSender, receiver, oldReceiver] = members
  await Promise.all([send(sender, '배포', 1), send(oldSender, '배포', 1)])
  await judge(2)
  for (const { network } of [sender, oldSender]) network.cut([receiver.ip, oldReceiver.ip])
  await Promise.all([send(sender, 'burst', 20), send(oldSender, 'burst', 20)])
  await judge(42)
})

test('delivers events before, beside and after a Serf agent', { skip: withoutSerf }, async (t) => {
  const { members, converge, judge } = await startCluster(t, [Cluster])
  const [sender, receiver] = members
  sender.network.cut([receiver.ip])
  await send(sender, 'before', 20)
  await judge(20)
  sender.network.heal()

  const agent = await SerfAgent.start(t, { name: 'agent' })
  await agent.command('serf', 'join', sender.address)
  await converge(MEMBERS + 1)
  await send(sender, 'beside', 5)
  await judge(25)
  const received = () => agent.output.match(/Received event: user-event: beside/g)?.length ?? 0
  await eventually('the agent has the events', () => received() === 5, WAIT)
  assert.doesNotMatch(agent.output, /unknown type|Error decoding/i)

  await agent.command('serf', 'leave')
  await converge(MEMBERS)
  await send(sender, 'after', 20)
  await judge(45)
})
