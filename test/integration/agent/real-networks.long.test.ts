/**
 * Agents of both kinds in one network with the default bind address: clients get the same answers,
 * and the log has every change.
 */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { type Machine, VirtualNetwork, withoutNamespaces } from '../../support/networks/virtual-network.ts'
import { SerfAgent, withoutSerf } from '../../support/processes/serf-agent.ts'
import { allAlive } from '../../support/processes/test-member.ts'

const WAIT = { within: 60_000, every: 50 }
const script = join(import.meta.dirname, '..', '..', 'support', 'programs', 'address-lengths.js')

function lengthsAt({ namespace }: Machine): unknown {
  const args = ['netns', 'exec', namespace, process.execPath, script]
  return JSON.parse(spawnSync('ip', args, { encoding: 'utf8' }).stdout)
}

describe('beside real agents', { concurrency: 2 }, () => {
  // Members that are bound to all addresses have 16 bytes, others 4.
  test('sends addresses of the same length as Serf in RPC answers', {
    skip: withoutNamespaces || withoutSerf,
  }, async (t) => {
    const network = new VirtualNetwork(t)
    const names = ['folkmoot-all', 'folkmoot-one', 'serf-all', 'serf-one']
    const machines = names.map(() => network.add())
    const agents: SerfAgent[] = []
    for (const [i, name] of names.entries()) {
      const flags = i === 0 ? [] : [`-join=${machines[0].ip}`]
      if (name.endsWith('all')) flags.push('-bind=0.0.0.0')
      const program = name.startsWith('folkmoot') ? 'folkmoot' : 'serf'
      agents.push(await SerfAgent.run(t, { program, name, ...machines[i], flags }))
    }
    await allAlive(agents)
    for (const machine of machines) {
      assert.deepEqual(lengthsAt(machine), {
        'folkmoot-all': 16,
        'folkmoot-one': 4,
        'serf-all': 16,
        'serf-one': 4,
      })
    }
  })

  test('logs both the failure and the return of a member', async (t) => {
    const one = await SerfAgent.run(t, { program: 'folkmoot', name: 'n1' })
    const two = await SerfAgent.run(t, {
      program: 'folkmoot',
      name: 'n2',
      flags: [`-join=${one.ip}`],
    })
    await one.prints('EventMemberJoin: n2')
    await one.prints('Received event: member-join')
    const before = one.output.length
    two.child.kill('SIGSTOP')
    await one.prints('EventMemberFailed: n2')
    two.child.kill('SIGCONT')
    const later = () => one.output.slice(before)
    await eventually('it is back', () => later().includes('EventMemberJoin: n2'), WAIT)
    assert.match(later(), /EventMemberFailed: n2[\s\S]*EventMemberJoin: n2/)
  })
})
