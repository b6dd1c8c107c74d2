/** A member whose threads crash while its main thread is busy, beside members and a Serf agent. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { eventually } from '../../../support/eventually.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { kill, killAtExit } from '../../../support/processes/child-process.ts'
import { addressOf, lightMember, listed, memberEvents, REPEATING } from '../../../support/processes/pool.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'

const PROGRAM = fileURLToPath(new URL('../../../support/programs/blocked-crash.js', import.meta.url))

test('reports no failure of a member whose threads crash beside a busy main thread', {
  skip: withoutSerf,
}, async (t) => {
  // No suspicion times out here, so only the watchers could report a failure.
  const judge = await SerfAgent.start(t, { name: 'judge', profile: 'wan' })
  const members = await Promise.all(
    ['one', 'two', 'three'].map((nodeName) => lightMember(t, { nodeName, ...REPEATING })),
  )
  for (const member of members) await member.join([judge.address])
  const heard = members.map(memberEvents)
  const args = [PROGRAM, 'crashing', `${freshIp()}:7946`, addressOf(members[0])]
  const child = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'] })
  killAtExit(child)
  t.after(() => kill(child))
  let output = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text
  })
  const prints = (text: string) =>
    eventually(
      () => `«${text}» in ${output}`,
      () => output.includes(text),
    )
  await prints('joined')
  for (const member of members) await listed(member, 'crashing', 'alive')
  for (const actor of ['detector', 'gossip', 'dispatch']) {
    child.stdin.write('\n')
    await prints(`${actor} is back`)
    for (const member of members) await listed(member, 'crashing', 'alive')
  }
  for (const events of heard) assert.ok(!events.includes('member-failed crashing'), events.join())
  assert.deepEqual([await judge.failures(), judge.conflicts], [[], []])
})
