/**
 * `folkmoot doctor` behind a firewall that blocks UDP in one direction. Indirect pings keep the
 * members alive, and the doctor names member and direction.
 */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { type Machine, VirtualNetwork, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { type Program, SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { allAlive } from '../../../support/processes/test-member.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'

const WAIT = { within: 60_000, every: 2_000 }
const skip = withoutNamespaces || withoutSerf

interface Finding {
  level: string
  about: string
  text: string
}

async function diagnosisAt(agent: SerfAgent): Promise<{ findings: Finding[]; exit: number | null }> {
  const { stdout, exit } = await agent.command('folkmoot', 'doctor', '-format=json')
  const { findings }: { findings: Finding[] } = JSON.parse(stdout)
  return { findings, exit }
}

/**
 * Starts an agent n1 of this package, a Serf agent n2 and an agent n3 of the given kind.
 * Returns the first.
 */
async function three(t: TestContext, machines: readonly Machine[], kind: Program): Promise<SerfAgent> {
  const programs: Program[] = ['folkmoot', 'serf', kind]
  const agents: SerfAgent[] = []
  for (const [i, machine] of machines.entries()) {
    const flags = i === 0 ? [] : [`-join=${machines[0].ip}`]
    agents.push(await SerfAgent.run(t, { program: programs[i], name: `n${i + 1}`, ...machine, flags }))
  }
  await allAlive(agents)
  return agents[0]
}

const WAYS: [string, Program, 'in' | 'out', RegExp][] = [
  ['from a real agent to us', 'serf', 'in', /^inbound UDP from it is blocked, or both directions are/],
]
if (IS_FULL_MATRIX)
  WAYS.push([
    'from us to a real agent',
    'serf',
    'out',
    /^outbound UDP to it is blocked, but inbound UDP works/,
  ])

describe('one way', { concurrency: 2 }, () => {
  for (const [what, kind, way, text] of WAYS) {
    test(`reports with doctor that UDP ${what} is blocked`, { skip }, async (t) => {
      const network = new VirtualNetwork(t)
      const machines = [network.add(), network.add(), network.add()]
      const [one, , other] = machines
      const agent = await three(t, machines, kind)
      await eventually(
        'nothing is wrong with the network',
        async () => {
          const { findings } = await diagnosisAt(agent)
          return findings.some(({ about, level }) => about === 'network' && level === 'ok')
        },
        WAIT,
      )
      network.drop(
        way === 'in' ? { from: other, to: one, protocol: 'udp' } : { from: one, to: other, protocol: 'udp' },
      )
      await eventually(
        'doctor names the blocked direction, and does not blame n2',
        async () => {
          const { findings, exit } = await diagnosisAt(agent)
          const about = findings.filter((finding) => finding.about === 'n3')
          return (
            exit === 1 &&
            about.some((finding) => finding.level === 'problem' && text.test(finding.text)) &&
            !findings.some(({ about }) => about === 'n2')
          )
        },
        WAIT,
      )
      assert.deepEqual(await agent.listed('alive'), ['n1', 'n2', 'n3'])
    })
  }
})

test('reports with doctor that a member on another host advertises a loopback address', {
  skip,
}, async (t) => {
  const network = new VirtualNetwork(t)
  const [one, two] = [network.add(), network.add()]
  const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'n1', ...one })
  const flags = [`-join=${one.ip}`, '-advertise=127.0.0.1:7950']
  await SerfAgent.run(t, { program: 'serf', name: 'n2', ...two, flags })
  const namesCause = ({ text }: Finding) => text.includes('n2 advertises a loopback address')
  await eventually('the finding', async () => (await diagnosisAt(agent)).findings.some(namesCause), WAIT)
})
