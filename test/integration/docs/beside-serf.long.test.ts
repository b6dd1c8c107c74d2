/** The README's member beside a real `serf agent`, started by the README's own commands. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { freePort, freshIp } from '../../support/networks/addresses.ts'
import { kill } from '../../support/processes/child-process.ts'
import { withoutSerf } from '../../support/processes/serf-agent.ts'
import { skip as withoutLinux } from './examples/instances.ts'
import { launch, start } from './examples/programs.ts'
import { blocksOf, blockWith, patternOf } from './pages.ts'

const skip = withoutLinux || withoutSerf
const PROGRAM = blockWith('README.md', 'member-failed')
const commands = blocksOf('README.md').find(({ code }) => code.startsWith('serf agent')) ?? assert.fail()

/** The agent's ports are fixed, so it gets an address of its own. */
async function startBoth(t: TestContext, program = PROGRAM) {
  const ip = freshIp()
  const [serf, node] = commands.code.split('\n').map((line) => line.replace('127.0.0.1', ip).split(' '))
  const rpc = `-rpc-addr=${ip}:${await freePort(ip)}`
  const agent = launch(t, [...serf, rpc], {})
  await agent.prints(/Log data will now stream/)
  const member = start(t, program, { args: node.slice(2) })
  await member.prints(/^joined: go$/m)
  await agent.prints(/EventMemberJoin: js /)
  return { agent, member, rpc }
}

test('prints what the README shows, and then the leave of the agent', { skip }, async (t) => {
  const { agent, member } = await startBoth(t)
  assert.match(member.output(), patternOf(commands.output ?? assert.fail()))

  agent.child.kill('SIGINT')
  await member.prints(/^left: go$/m)
})

test('exchanges events and queries with the agent', { skip }, async (t) => {
  const { agent, member, rpc } = await startBoth(t, PROGRAM + blockWith('README.md', 'userEvent('))
  await member.prints(/^event: deploy v2$/m)
  await member.prints(/^js v\d+/m)
  await agent.prints(/Received event: user-event: deploy/)
  await launch(t, ['serf', 'event', rpc, 'restart', '지금'], {}).exits(0)
  await member.prints(/^event: restart 지금$/m)
  await launch(t, ['serf', 'query', rpc, 'version'], {}).prints(/Response from 'js': v\d+/)
})

test('reports an agent that is killed as failed', { skip }, async (t) => {
  const { agent, member } = await startBoth(t)
  await kill(agent.child)
  await member.prints(/^failed: go$/m)
})

for (const signal of ['SIGINT', 'SIGTERM'] as const)
  test(`leaves at ${signal}`, { skip }, async (t) => {
    const { agent, member } = await startBoth(t)
    member.child.kill(signal)
    await member.exits(0)
    const departure = () => /EventMember(Leave|Failed): js /.exec(agent.output())?.[1]
    assert.equal(await eventually(agent.output, departure), 'Leave')
  })
