/**
 * `keys rotate` when it cannot finish: with a dead member, and without encryption. The output names
 * the next step, and that step works.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../helpers/eventually.ts'
import { SerfAgent, withoutSerf } from '../../helpers/processes/serf-agent.ts'

const KEY = Buffer.alloc(32, 1).toString('base64')

test('stops a key rotation until a dead member is forced to leave', {
  skip: withoutSerf,
}, async (t) => {
  const options = ['-profile=local', `-encrypt=${KEY}`]
  const one = await SerfAgent.run(t, { program: 'folkmoot', name: 'n1', flags: options })
  const real = await SerfAgent.run(t, { program: 'serf', name: 'n2', flags: options })
  const dead = await SerfAgent.run(t, { program: 'serf', name: 'n3', flags: options })
  for (const agent of [real, dead]) assert.equal((await agent.command('serf', 'join', one.ip)).exit, 0)
  await dead.kill()
  const members = async () => (await one.command('folkmoot', 'members', '-status=failed')).stdout
  await eventually('n3 has failed', async () => (await members()).startsWith('n3 '), { within: 60_000 })

  for (let i = 0; i < 2; i++) {
    const stopped = async () => {
      const { stdout, exit } = await one.command('folkmoot', 'keys', 'rotate')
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
  assert.equal((await one.command('folkmoot', 'force-leave', 'n3')).exit, 0)
  const done = await one.command('folkmoot', 'keys', '-grace=100ms', 'rotate')
  assert.equal(done.exit, 0, done.stdout)
})

test('reports that there is no key to rotate without encryption', async (t) => {
  const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'n1' })
  const { stdout, exit } = await agent.command('folkmoot', 'keys', 'rotate')
  assert.equal(exit, 1)
  assert.match(
    stdout,
    /\nA member without encryption has no keys to rotate\. Start every agent with -encrypt or -keyring-file first\.\n$/,
  )
})
