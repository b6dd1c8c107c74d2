/**
 * Every command by both command lines at both kinds of agent. The four outputs must be
 * equal once addresses, times and measurements are masked. Each agent is in a cluster with
 * one other Serf agent.
 */

import assert from 'node:assert/strict'
import { before, describe, type TestContext, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import {
  type Program,
  type Ran,
  RPC_TOKEN,
  run,
  SerfAgent,
  withoutSerf,
} from '../../support/processes/serf-agent.ts'
import { IS_FULL_MATRIX } from '../../support/scale.ts'
import { suiteScope } from '../../support/suite-scope.ts'
import { inAnyOrder } from '../../support/transcripts.ts'
import { folkmoot, folkmootAt } from '../cli/in-process.ts'

const WAIT = { within: 60_000, every: 250 }
const KINDS: readonly Program[] = ['folkmoot', 'serf']
const KEY = 'T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s='
const OTHER_KEY = 'HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8='

/** Masks what may differ: addresses, durations, and figures of the process. */
function masked(text: string): string[] {
  return inAnyOrder(
    text
      .replace(/\b127\.\d+\.\d+\.\d+(:\d+)?/g, 'ADDRESS')
      .replace(/"port": \d+/g, '"port": PORT')
      .replace(/rtt: \d+\.\d+ ms/g, 'rtt: X ms')
      .replace(/\d+\.\d+ sec/g, 'X sec')
      .replace(
        /"?(arch|cpu_count|goroutines|max_procs|os|version|event_time|query_time|member_time|health_score|query_queue|event_queue|intent_queue)"?( =|:) .*/g,
        '$1 = X',
      )
      .replace(/folkmoot/g, 'serf'),
  )
}

/** Removes the help, whose text differs. What precedes it is compared. */
function withoutHelp(text: string): string {
  return text.replace(/Usage: [\s\S]*$/, '')
}

/** Only a release starts a process for each of Folkmoot's commands. */
function commandAt(agent: SerfAgent, cli: Program, command: string, ...args: string[]): Promise<Ran> {
  return cli === 'folkmoot' && !IS_FULL_MATRIX
    ? folkmootAt(agent, command, ...args)
    : agent.command(cli, command, ...args)
}

const COMMANDS: string[][] = [
  ['members'],
  ['members', '-detailed'],
  ['members', '-format=json'],
  ['members', '-format=xml'],
  ['members', '-status=alive', '-name=n.*'],
  ['members', '-status=failed'],
  ['members', '-status=failed', '-format=json'],
  ['members', '-tag', 'role=w.b'],
  ['members', '-role=web'],
  ['members', '-name=al('],
  ['members', '-tag', 'foo'],
  ['members', '-bogus'],
  ['info'],
  ['info', '-format=json'],
  ['info', '-format=yaml'],
  ['rtt', 'n1'],
  ['rtt', 'n1', 'n1'],
  ['rtt', 'nope'],
  ['rtt'],
  ['event', 'deploy', 'v1'],
  ['event', '-coalesce=false', 'deploy'],
  ['event', 'deploy', ''],
  ['event', 'deploy', 'x'.repeat(600)],
  ['event', 'deploy', 'x'.repeat(490)],
  ['event'],
  ['event', 'a', 'b', 'c'],
  ['query', '-timeout=3s', 'load', 'x'],
  ['query', '-timeout=3s', '-format=json', 'load'],
  ['query', '-timeout=3s', '-no-ack', '-node=n1', 'load'],
  ['query', '-timeout=100ms', '-tag', 'role=nothing', 'load'],
  ['query', '-timeout=3s', 'nobody-handles-this'],
  ['query', 'load', 'y'.repeat(1100)],
  ['query', '_serf_secret'],
  ['query', '-relay-factor=300', 'load'],
  ['query', '-timeout=abc', 'load'],
  ['query'],
  ['reachability'],
  ['keys', '-list'],
  ['keys', '-install', OTHER_KEY],
  ['keys', '-use', OTHER_KEY],
  ['keys', '-remove', OTHER_KEY],
  ['keys', '-use', KEY],
  ['keys', '-use', 'YWJjZGVmZ2hpamtsbW5vcA=='],
  ['keys', '-install', 'badkey'],
  ['keys', '-install', 'YWJj'],
  ['keys', '-use', 'YWJj'],
  ['keys', '-remove', 'YWJj'],
  ['keys', '-remove', 'YWJjZGVmZ2hpamtsbW5vcA=='],
  ['keys', '-remove', OTHER_KEY],
  ['keys', '-list', '-install', KEY],
  ['keys'],
  ['tags', '-set', 'a=b', '-set', 'role=web'],
  ['tags', '-delete', 'a', '-delete', 'nosuch'],
  ['tags', '-set', `blob=${'t'.repeat(600)}`],
  ['tags', '-set', 'foo'],
  ['tags'],
  ['force-leave', 'nobody'],
  ['force-leave'],
  ['join', '127.255.255.253'],
  ['join'],
  ['monitor', '-log-level=bogus'],
]

/** The flags of both agents. */
const AGENT_ARGS = ['-tag', 'role=web', `-encrypt=${KEY}`, '-event-handler', 'query:load=echo 1.02']

describe('the matrix', { skip: withoutSerf }, () => {
  const agents = new Map<Program, SerfAgent>()

  const scope = suiteScope()

  before(async () => {
    for (const kind of KINDS) {
      const agent = await SerfAgent.run(scope, {
        program: kind,
        name: 'n1',
        flags: AGENT_ARGS,
        token: RPC_TOKEN,
      })
      agents.set(kind, agent)
      const args = [
        '-tag',
        'role=db',
        `-encrypt=${KEY}`,
        '-event-handler',
        'query:load=echo 2.04',
        `-join=${agent.ip}`,
      ]
      await SerfAgent.run(scope, { program: 'serf', name: 'n2', flags: args })
      await agent.sees('n2', 'alive')
    }
  })

  for (const words of COMMANDS) {
    const command = words.map((word) => (word.length > 40 ? `${word.slice(0, 20)}… (${word.length})` : word))
    test(`prints the same for ${command.join(' ')}`, async () => {
      const [command, ...args] = words
      const outputs = new Map<string, Ran>()
      // Serf can give concurrent queries the same Lamport time, so each agent gets one at a time.
      await Promise.all(
        [...agents].map(async ([agentKind, agent]) => {
          for (const cli of KINDS)
            outputs.set(
              `${cli} command line, ${agentKind} agent`,
              await commandAt(agent, cli, command, ...args),
            )
        }),
      )
      const reference = outputs.get('serf command line, serf agent')
      assert.ok(reference !== undefined)
      for (const [pair, { stdout, stderr, exit }] of outputs) {
        assert.equal(exit, reference.exit, `${pair}: exit status\n${stdout}\nreference:\n${reference.stdout}`)
        assert.deepEqual(masked(withoutHelp(stdout)), masked(withoutHelp(reference.stdout)), pair)
        assert.deepEqual(masked(stderr), masked(reference.stderr), `${pair}: standard error`)
      }
    })
  }
})

/**
 * Runs the commands that change the membership, in a cluster of their own. Returns their outputs in
 * order, and how the agent ended.
 */
async function runMembershipCommands(
  t: TestContext,
  cli: Program,
  kind: Program,
): Promise<{ outputs: string[][]; statuses: (number | null)[] }> {
  const agent = await SerfAgent.run(t, { program: kind, name: 'n1' })
  const other = await SerfAgent.run(t, {
    program: 'serf',
    name: 'n2',
    flags: ['-tag', 'role=db'],
  })
  const outputs: string[][] = []
  const statuses: (number | null)[] = []
  const command = async (...words: string[]) => {
    const [command, ...args] = words
    const { stdout, stderr, exit } = await commandAt(agent, cli, command, ...args)
    outputs.push([...words, ...masked(stdout), ...masked(stderr)])
    statuses.push(exit)
  }
  await command('join', other.ip)
  await command('join', '-replay', `n2/${other.ip}:7946`, '127.255.255.253')
  await agent.sees('n2', 'alive')
  await eventually('acks of both', async () => (await agent.command('serf', 'reachability')).exit === 0, WAIT)
  await command('reachability', '-verbose')
  await command('force-leave', 'nobody')
  await other.kill()
  await agent.sees('n2', 'failed', WAIT.within)
  await command('members', '-status=failed')
  await command('reachability')
  await command('force-leave', 'n2')
  await command('members')
  await command('force-leave', '-prune', 'n2')
  await command('members', '-format=json')
  await command('leave')
  statuses.push(await agent.ended())
  return {
    outputs: outputs.map((words) => words.map((word) => word.replace(/127\.\d+\.\d+\.\d+/g, 'ADDRESS'))),
    statuses,
  }
}

test('prints the same for join, reachability, force-leave and leave', {
  skip: withoutSerf,
}, async (t) => {
  const outcomes = await Promise.all(
    KINDS.flatMap((cli) =>
      KINDS.map(async (kind) => ({
        pair: `${cli} command line, ${kind} agent`,
        outcome: await runMembershipCommands(t, cli, kind),
      })),
    ),
  )
  const reference = outcomes.find(({ pair }) => pair === 'serf command line, serf agent')
  assert.ok(reference !== undefined)
  for (const { pair, outcome } of outcomes) assert.deepEqual(outcome, reference.outcome, pair)
})

test('prints the same version, keys, help and errors without an agent', {
  skip: withoutSerf,
}, async () => {
  const form = ({ stdout, stderr, exit }: Ran) => [
    stdout
      .replace(/^\d+\.\d+\.\d+\S*$/m, 'VERSION')
      .replace(/^[A-Za-z0-9+/]{43}=$/m, 'KEY')
      .replace(/^Usage: [\s\S]*/, 'HELP'),
    stderr.replace(/[\s\S]*Usage: [\s\S]*/, 'HELP'),
    exit,
  ]
  const lines = [
    ['version'],
    ['version', 'extra', '-x'],
    ['keygen'],
    ['keygen', '-bogus'],
    ['members', '-v'],
    ['event', '--', '--version'],
    ['--version'],
    [],
    ['nonsense'],
    ['-h'],
    ['--help'],
    ['nonsense', '-h'],
    ['-bogus', 'members'],
    ...'agent event force-leave info join keygen keys leave members monitor query reachability rtt tags'
      .split(' ')
      .map((command) => [command, '-h']),
  ]
  for (const words of lines) {
    const isInProcess = !IS_FULL_MATRIX && words[1] === '-h' && !['agent', 'nonsense'].includes(words[0])
    const [ours, real] = await Promise.all([
      isInProcess ? folkmoot(...words) : run('folkmoot', words),
      run('serf', words),
    ])
    // Requested help goes to standard output here, so that it can be piped.
    const isHelp = ours.exit === 0 && words.some((word) => word === '-h' || word === '--help')
    const [own, wanted] = [form(ours), form(real)]
    assert.deepEqual(own, isHelp ? [wanted[1], wanted[0], wanted[2]] : wanted, words.join(' '))
  }
})
