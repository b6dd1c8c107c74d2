/** An unset shell variable in quotes is an empty argument. It must never select a default that changes the cluster. */

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { serveAgent } from 'folkmoot/agent'
import { allCommands } from '../../../src/cli/commands/index.ts'
import { eventually } from '../../support/eventually.ts'
import { addressOf, folderOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { run } from '../../support/processes/serf-agent.ts'
import { InProcessCommand } from './in-process.ts'

const KEY = Buffer.alloc(32, 1).toString('base64')
let agents = 0

/** An agent at the default address of the commands, and all that a command can change. */
async function startAgent(t: TestContext) {
  const options = { nodeName: `web-${++agents}`, encryptionKeys: [KEY], tags: { role: 'web' } }
  const cluster = await tolerantMember(t, options)
  const received: string[] = []
  cluster.on('user-event', ({ name }) => received.push(`event ${name}`))
  cluster.on('query', ({ name }) => name.startsWith('folkmoot:') || received.push(`query ${name}`))
  const leave = () => {
    received.push('leave')
    throw new Error('this member stays for the test')
  }
  const agent = await serveAgent(cluster, { address: join(folderOf(t), 'rpc'), leave })
  t.after(() => agent.close())
  return {
    cluster,
    received,
    address: agent.address,
    /** `""` in the line is an empty text. */
    run: (line: string) =>
      new InProcessCommand(
        line.split(' ').map((word) => word.replace('""', '')),
        { SERF_RPC_ADDR: agent.address },
      ).ended,
    state: async () => ({
      keys: Object.keys((await cluster.keys.list()).keys),
      tags: { ...cluster.localMember().tags },
      members: cluster.memberCount,
      received: [...received],
    }),
  }
}

/** `OTHER` is the RPC address of a second agent, and `SEED` its cluster address. */
const MISTAKES: [string, RegExp][] = [
  ['keys rotate "" -grace=0s', /The key is empty/],
  ['keys -grace=0s rotate -- ""', /The key is empty/],
  ['event ""', /An event name must be specified/],
  ['event "" payload', /An event name must be specified/],
  ['query -timeout=100ms ""', /A query name must be specified/],
  ['query -timeout=100ms -tag role="" restart', /-tag role= would select every member/],
  ['query -timeout=100ms -tag zone=.* -tag role="" restart', /-tag role= would select every member/],
  ['force-leave ""', /A node name must be specified/],
  ['force-leave -prune ""', /A node name must be specified/],
  ['leave "" -rpc-addr=OTHER', /empty argument.*-rpc-addr/],
  ['tags -set role=db "" --rpc-addr OTHER', /empty argument.*-rpc-addr/],
  ['join "" -rpc-addr=OTHER SEED', /empty argument.*-rpc-addr/],
  ['join "" "" -replay SEED', /empty argument.*-replay/],
  ['event -format="" deploy', /Invalid output format/],
  ['tags -format="" -set role=db', /Invalid output format/],
  ['join -format="" SEED', /Invalid output format/],
  ['leave -format=""', /Invalid output format/],
  ['join ""', /Error joining the cluster/],
  ['keys -install ""', /Usage/],
  ['keys -use ""', /Usage/],
  ['keys -remove ""', /Usage/],
  ['keys -grace="" rotate', /invalid value "" for flag -grace/],
  ['tags -set ""', /Invalid tag/],
  ['query -tag "" restart', /Invalid tag/],
  ['leave -rpc-addr=""', /missing address/],
]

for (const [line, message] of MISTAKES)
  test(`changes nothing for: ${line}`, async (t) => {
    const [usual, other] = await Promise.all([startAgent(t), startAgent(t)])
    const before = await Promise.all([usual.state(), other.state()])
    const { exit, stdout, stderr } = await usual.run(
      line.replace('OTHER', other.address).replace('SEED', addressOf(other.cluster)),
    )
    assert.match(stderr + stdout, message)
    assert.equal(exit, 1)
    assert.deepEqual(await Promise.all([usual.state(), other.state()]), before)
  })

test('changes nothing for an empty value of any flag of any command', async (t) => {
  const agent = await startAgent(t)
  const before = await agent.state()
  const commands = allCommands(() => '')
  // An empty `-rpc-auth` sends no token, and the command then does what it was asked to.
  const lines = {
    keys: 'rotate',
    leave: '',
    tags: '',
    'force-leave': '""',
    join: '""',
    event: '""',
    query: 'restart',
  }
  for (const [name, args] of Object.entries(lines))
    for (const flag of Object.keys((await commands[name]()).flags).filter((flag) => flag !== 'rpc-auth')) {
      const timeout = name === 'query' && flag !== 'timeout' ? '-timeout=100ms ' : ''
      await agent.run(`${name} ${timeout}-${flag}= ${args}`.trim())
      assert.deepEqual(await agent.state(), before, `${name} -${flag}=`)
    }
})

test('accepts the empty arguments that have a meaning, or no effect', async (t) => {
  const [agent, other] = await Promise.all([startAgent(t), startAgent(t)])
  for (const line of [
    'event deploy ""',
    'event -- deploy -format',
    'query -timeout=100ms -tag role=.* load ""',
    'tags -rpc-auth="" -set zone="" -delete "" ""',
    `join "" ${addressOf(other.cluster)}`,
    'members -status="" -name="" -tag zone="" ""',
    'keys -install="" -list',
    'why ""',
  ]) {
    const { exit, stdout, stderr } = await agent.run(line)
    assert.equal(exit, 0, `${line}: ${stdout}${stderr}`)
  }
  await eventually('the events and the query', () => agent.received.length === 3)
  assert.deepEqual((await agent.state()).tags, { role: 'web', zone: '' })
  assert.equal(agent.cluster.memberCount, 2)
})

test('starts no agent without the flags that follow an empty argument', async () => {
  const { exit, stderr } = await run('folkmoot', ['agent', '-config-test', '', `-encrypt=${KEY}`])
  assert.match(stderr, /empty argument.*-encrypt\b/)
  assert.ok(!stderr.includes(KEY))
  assert.equal(exit, 1)
})

test('warns that an agent with an empty key is not encrypted', async () => {
  const { exit, stdout, stderr } = await run('folkmoot', [
    'agent',
    '-config-test',
    '-trusted-network',
    '-encrypt',
    '',
  ])
  assert.match(stdout + stderr, /Warning: -encrypt is empty, so this member does not encrypt/)
  assert.equal(exit, 0)
})
