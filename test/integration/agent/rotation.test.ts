/**
 * `keys rotate` with a failed member. The output names the next step, and that step works.
 */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { RPC_TOKEN, SerfAgent, withoutSerf } from '../../support/processes/serf-agent.ts'
import { folkmootAt } from '../cli/in-process.ts'

const KEY = Buffer.alloc(32, 1).toString('base64')

test('stops a key rotation until a dead member is forced to leave', {
  skip: withoutSerf,
}, async (t) => {
  const options = [`-encrypt=${KEY}`]
  const one = await SerfAgent.run(t, { program: 'folkmoot', name: 'n1', flags: options, token: RPC_TOKEN })
  const real = await SerfAgent.run(t, { program: 'serf', name: 'n2', flags: options })
  const dead = await SerfAgent.run(t, { program: 'serf', name: 'n3', flags: options })
  for (const agent of [real, dead]) assert.equal((await agent.command('serf', 'join', one.ip)).exit, 0)
  await one.sees('n3', 'alive')
  await dead.kill()
  await one.sees('n3', 'failed', 60_000)

  for (let i = 0; i < 2; i++) {
    const stopped = async () => {
      const { stdout, exit } = await folkmootAt(one, 'keys', 'rotate')
      assert.equal(exit, 1)
      const [, key] = / n2\b.* rotate (\S+=)/s.exec(stdout) ?? []
      if (key === undefined) return stdout
      // On a busy machine n2 may answer too late. Then it also keeps the new key.
      await real.changeKey('remove', key)
      return undefined
    }
    const stdout = await eventually('n2 confirms in time', stopped, { within: 60_000 })
    assert.match(
      stdout,
      /^==> Stopped at the step install: no confirmation from n3\.\nFailed: n3\. First run for each that will not come back: folkmoot force-leave NAME\nAll members can still decrypt all messages\. Go on with: folkmoot keys rotate \S+=\n$/,
    )
  }
  assert.deepEqual(await real.keys(), { [KEY]: 2 })
  assert.equal((await folkmootAt(one, 'force-leave', 'n3')).exit, 0)
  const done = await folkmootAt(one, 'keys', '-grace=100ms', 'rotate')
  assert.equal(done.exit, 0, done.stdout)
})
