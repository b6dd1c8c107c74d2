/**
 * Serf's tests of its commands: this command line with an agent that has the tags of those tests,
 * or without one if the command needs none.
 */

import assert from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { goJson } from '../../../src/agent/go/text.ts'
import { eventually } from '../../support/eventually.ts'
import { type Ran, RPC_TOKEN, SerfAgent, withoutSerf } from '../../support/processes/serf-agent.ts'
import { IS_FULL_MATRIX } from '../../support/scale.ts'
import { suiteScope } from '../../support/suite-scope.ts'
import { folkmoot, folkmootAt } from '../cli/in-process.ts'
import { startPeer } from './peer.ts'

const KEY = 'T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s='
const OTHER = 'HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8='
const THIRD = 'X/GrCLASSbu8ZB8nvYaY+Tu5RJ8MZ/NUZbIyVsTLyqs='
const WAIT = { within: 40_000 }
/** The agent acknowledges its own query, but a busy machine can delay that. */
const QUERY_TIMEOUT = '-timeout=2s'

function check({ stdout, exit }: Ran, status: number, what: RegExp): void {
  assert.match(stdout, what)
  assert.equal(exit, status, stdout)
}

/** No agent listens at this address. */
const NO_AGENT = '-rpc-addr=127.0.0.1:1'
const ALONE: [string, string[], RegExp][] = [
  ['TestEventCommandRun_noEvent', ['event', NO_AGENT], /event name/],
  ['TestEventCommandRun_tooMany', ['event', NO_AGENT, 'foo', 'bar', 'baz'], /Too many/],
  ['TestForceLeaveCommandRun_noAddrs', ['force-leave', NO_AGENT], /node name/],
  ['TestJoinCommandRun_noAddrs', ['join', NO_AGENT], /one address/],
  ['TestKeysCommandRun_BadOptions', ['keys', NO_AGENT, `-install=${KEY}`, `-use=${KEY}`], /Only one of/],
  ['TestKeysCommandRun_BadOptions', ['keys', NO_AGENT, '-list', `-remove=${KEY}`], /Only one of/],
  ['TestQueryCommandRun_noName', ['query', NO_AGENT], /query name/],
  ['TestQueryCommandRun_tooMany', ['query', NO_AGENT, 'foo', 'bar', 'baz'], /Too many/],
  [
    'TestQueryCommandRun_invalidRelayFactor',
    ['query', NO_AGENT, '-relay-factor=9999', 'foo'],
    /Relay factor must be/,
  ],
  [
    'TestQueryCommandRun_invalidRelayFactor',
    ['query', NO_AGENT, '-relay-factor=-1', 'foo'],
    /Relay factor must be/,
  ],
  ['TestRTTCommand_Run_BadArgs', ['rtt', NO_AGENT], /./],
]
for (const [name, args, what] of ALONE) {
  test(`${name}: ${args.join(' ')}`, async () => check(await folkmoot(...args), 1, what))
}

test('TestKeygenCommand: 32 bytes of base64', async () => {
  const { stdout, exit } = await folkmoot('keygen')
  assert.equal(Buffer.from(stdout.trim(), 'base64').length, 32)
  assert.equal(exit, 0)
})

test('TestCommandOutput: JSON indented by two with nil as null', () => {
  assert.equal(goJson({ a: [null], b: 'c' }), '{\n  "a": [\n    null\n  ],\n  "b": "c"\n}')
})

describe('at an agent', () => {
  const scope = suiteScope()
  let agent: SerfAgent
  before(async () => {
    const tags = ['-tag=role=test', '-tag=tag1=foo', '-tag=tag2=bar']
    agent = await SerfAgent.run(scope, {
      program: 'folkmoot',
      name: 'n1',
      flags: tags,
      token: RPC_TOKEN,
    })
  })
  const at = (command: string, ...args: string[]) => folkmootAt(agent, command, ...args)

  test('TestInfoCommandRun', async () => check(await at('info'), 0, /runtime/))

  const MEMBERS: [string, string[], RegExp][] = [
    ['TestMembersCommandRun', [], /n1/],
    ['TestMembersCommandRun_statusFilter', ['-status=alive'], /n1/],
    ['TestMembersCommandRun_statusFilter_failed', ['-status=(failed|left)'], /^\n$/],
    ['TestMembersCommandRun_roleFilter', ['-role=test'], /n1/],
    ['TestMembersCommandRun_roleFilter_failed', ['-role=primary'], /^Deprecation.*\n\n$/],
    ['TestMembersCommandRun_tagFilter', ['-tag=tag1=foo'], /n1/],
    ['TestMembersCommandRun_tagFilter_failed', ['-tag=tag1=nomatch'], /^\n$/],
    ['TestMembersCommandRun_mutliTagFilter', ['-tag=tag1=foo', '-tag=tag2=bar'], /n1/],
    ['TestMembersCommandRun_multiTagFilter_failed', ['-tag=tag1=foo', '-tag=tag2=nomatch'], /^\n$/],
  ]
  for (const [name, args, what] of MEMBERS) {
    test(`${name}: ${args.join(' ')}`, async () => check(await at('members', ...args), 0, what))
  }

  test('TestCommandOutput: an unknown format is refused by its name', async () => {
    check(await at('members', '-format=boo'), 1, /Invalid output format "boo"/)
  })

  const QUERIES: [string, string[], RegExp][] = [
    ['TestQueryCommandRun', ['deploy', 'payload'], /Ack from 'n1'/],
    ['TestQueryCommandRun_tagFilter', ['-tag=tag1=f..', 'deploy'], /Ack from 'n1'/],
    ['TestQueryCommandRun_tagFilter_failed', ['-tag=tag1=no', 'deploy'], /^(?![\s\S]*n1)/],
    ['TestQueryCommandRun_nodeFilter', ['-node', 'n1', 'deploy'], /Ack from 'n1'/],
    ['TestQueryCommandRun_nodeFilter_failed', ['-node', 'other', 'deploy'], /^(?![\s\S]*n1)/],
  ]
  for (const [name, args, what] of QUERIES) {
    test(`${name}: ${args.join(' ')}`, async () => check(await at('query', QUERY_TIMEOUT, ...args), 0, what))
  }

  test('TestQueryCommandRun_formatJSON', async () => {
    const { stdout } = await at('query', QUERY_TIMEOUT, '-format=json', 'deploy')
    assert.deepEqual(JSON.parse(stdout), { Acks: ['n1'], Responses: {} })
  })

  test('TestReachabilityCommand_Run', async () => {
    check(await at('reachability', '-verbose'), 0, /Ack from 'n1'[\s\S]*Successfully/)
  })

  test('TestRTTCommand_Run', async () => {
    for (const names of [['n1'], ['n1', 'n1']]) check(await at('rtt', ...names), 0, /rtt: \d+\.\d{3} ms/)
    check(await at('rtt', 'nobody'), 1, /Could not find a coordinate for node "nobody"/)
  })

  test('TestKeysCommandRun_ListKeysFailure, _InstallKeyFailure: without encryption', async () => {
    check(await at('keys', '-list'), 1, /not enabled/)
    check(await at('keys', `-install=${KEY}`), 1, /not enabled/)
  })

  test('reports that there is no key to rotate without encryption', async () => {
    const advice =
      /\nA member without encryption has no keys to rotate\. Start every agent with FOLKMOOT_KEY or -keyring-file first\.\n$/
    check(await at('keys', 'rotate'), 1, advice)
  })

  test('TestTagsCommandRun: delete and two sets in one call', async () => {
    const { stdout } = await at('tags', '-delete', 'tag2', '-set', 'a=1', '-set', 'b=2')
    assert.equal(stdout, 'Successfully updated agent tags\n')
    const shown = (await at('members')).stdout
    assert.ok(shown.includes('a=1') && shown.includes('b=2') && !shown.includes('tag2'), shown)
  })

  test('TestJoinCommandRun, TestForceLeaveCommandRun, TestForceLeaveCommandRun_prune', async () => {
    const second = await startPeer(scope, 'n2')
    const joined = await at('join', second.localMember().address)
    check(joined, 0, /^Successfully joined cluster by contacting 1 nodes\.\n$/)
    const shows = (what: RegExp) =>
      eventually(String(what), async () => what.test((await at('members')).stdout), WAIT)
    await shows(/^n2 .* alive/m)
    await second.shutdown()
    await shows(/^n2 .* failed/m)
    assert.deepEqual(await at('force-leave', 'n2'), { stdout: '', stderr: '', exit: 0 })
    await shows(/^n2 .* left/m)
    check(await at('force-leave', '-prune', 'n2'), 0, /^$/)
    await shows(/^n1 .*\n$/)
  })

  test('monitors in JSON, with one line for each log line and event', async () => {
    const monitor = await agent.monitor(scope, 'folkmoot', '-format=json')
    await monitor.prints('Accepted client')
    await at('event', '-coalesce=false', 'said', 'v1')
    await monitor.prints('"name":"said"')
    for (const line of monitor.output.split('\n').slice(0, -1))
      assert.doesNotThrow(() => JSON.parse(line), line)
  })

  test('prints JSON for every command', async () => {
    const calls = [
      ['members'],
      ['info'],
      ['rtt', 'n1'],
      ['event', 'deploy'],
      ['query', '-timeout=300ms', 'deploy'],
      ['reachability'],
      ['keys', '-list'],
      ['tags', '-set', 'a=b'],
      ['force-leave', 'nobody'],
      ['join', agent.ip],
      ['why', 'n1'],
      ['doctor'],
    ]
    const runs = calls.map(
      ([command, ...args]) =>
        () =>
          at(command, '-format=json', ...args),
    )
    for (const command of ['version', 'keygen']) runs.push(() => folkmoot(command, '-format=json'))
    for (const [i, call] of runs.entries()) {
      const { stdout } = await call()
      const command = calls[i]?.[0]
      assert.doesNotThrow(() => JSON.parse(stdout), `${command}: ${stdout}`)
      assert.ok(!stdout.includes('\u001b'), 'no colours where there is no terminal')
    }
  })

  // This test ends the agent, so it comes last.
  test('TestLeaveCommandRun', async () => check(await at('leave'), 0, /leave complete/))
})

test('TestKeysCommandRun_InstallKey, _UseKey, _UseKeyFailure, _RemoveKey, _RemoveKeyFailure, _ListKeys', async (t) => {
  const agent = await SerfAgent.run(t, {
    program: 'folkmoot',
    name: 'n1',
    flags: [`-encrypt=${KEY}`],
    token: RPC_TOKEN,
  })
  const at = (...args: string[]) => folkmootAt(agent, 'keys', ...args)
  check(await at('-install', OTHER), 0, /Successfully installed key/)
  const { stdout } = await at('-list')
  assert.ok(stdout.includes(KEY) && stdout.includes(OTHER), stdout)
  check(await at('-use', THIRD), 1, /not in the keyring/)
  check(await at('-use', OTHER), 0, /Successfully changed primary key/)
  check(await at('-remove', THIRD), 0, /Successfully removed key/)
  check(await at('-remove', OTHER), 1, /not allowed[\s\S]*Error removing key/)
  check(await at('-remove', KEY), 0, /Successfully removed key/)
  const left = (await at('-list')).stdout
  assert.ok(!left.includes(KEY) && left.includes(OTHER), left)
  const gone = await folkmootAt(agent, 'leave', '-format=json')
  assert.deepEqual([JSON.parse(gone.stdout), gone.exit], [{ left: true }, 0])
})

describe('monitor', { skip: withoutSerf }, () => {
  for (const agentKind of ['folkmoot', 'serf'] as const) {
    for (const cli of ['folkmoot', 'serf'] as const) {
      if (cli === agentKind && !IS_FULL_MATRIX) continue
      test(`monitors an ${agentKind} agent with the ${cli} command line until it ends`, async (t) => {
        const agent = await SerfAgent.run(t, { program: agentKind, name: 'n1' })
        const monitors = [await agent.monitor(t, cli), await agent.monitor(t, cli, '-log-level=DEBUG')]
        for (const monitor of monitors) await monitor.prints('Accepted client')
        await folkmootAt(agent, 'event', '-coalesce=false', 'deploy', 'v1')
        for (const monitor of monitors) await monitor.prints('Event Info:')
        for (const monitor of monitors) await monitor.prints('\tPayload: []byte{0x76, 0x31}\n')
        for (const line of ['\tName: "deploy"\n', '\tEvent: "user"\n', '\tCoalesce: false\n'])
          for (const monitor of monitors) await monitor.prints(line)
        assert.equal(monitors[0].output.includes('[DEBUG]'), false)
        await monitors[1].prints(
          '[DEBUG] agent: Requesting user event send: deploy. Coalesced: false. Payload: "v1"',
        )
        monitors[0].child.kill('SIGINT')
        assert.equal(await monitors[0].ended(), 0)
        await agent.kill()
        assert.equal(await monitors[1].ended(), 1)
        await monitors[1].prints(
          '\nRemote side ended the monitor! This usually means that the\nremote side has exited or crashed.\n',
        )
      })
    }
  }
})
