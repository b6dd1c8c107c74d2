/** A process with a heap of 128 MiB survives 50,000 calls that it does not await. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { type TestContext, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { serveAgent } from 'folkmoot/agent'
import { folderOf, LOAD_TOLERANT } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { freeAddress } from '../../workers/share/local-members.ts'

const PROGRAM = fileURLToPath(new URL('./flood-program.js', import.meta.url))
const OPTIONS = { ...LOAD_TOLERANT, nodeName: 'flood', bind: '127.0.0.1:0' }

async function assertSurvives(
  t: TestContext,
  flood: object,
  refusal: string,
): Promise<Record<string, number>> {
  const args = ['--max-old-space-size=128', PROGRAM, JSON.stringify(flood)]
  const { stdout } = await promisify(execFile)(process.execPath, args, { signal: t.signal })
  const outcomes = JSON.parse(stdout)
  assert.ok(outcomes[refusal] > 30_000, stdout)
  assert.ok(outcomes[refusal] <= 50_000 - 1_024, stdout)
  return outcomes
}

for (const [method, refusal] of [
  ['userEvent', 'ERR_EVENT_QUEUE_FULL'],
  ['setTags', 'ERR_EVENT_QUEUE_FULL'],
  ['query', 'ERR_TOO_MANY_QUERIES'],
]) {
  test(`${method}() of a member with the default budget`, async (t) => {
    const outcomes = await assertSurvives(t, { method, options: OPTIONS }, refusal)
    assert.deepEqual(Object.keys(outcomes).sort(), [refusal, 'accepted'])
  })

  // On a busy machine, a flood can delay the host process until the other one reconnects and fails its calls.
  test(`${method}() of a process that is attached to a share`, async (t) => {
    const options = { ...OPTIONS, share: folderOf(t) }
    await tolerantMember(t, { ...options, threads: 'one' })
    await assertSurvives(t, { method, options }, refusal)
  })
}

for (const method of ['userEvent', 'query'])
  test(`${method}() of a client`, async (t) => {
    const address = await freeAddress()
    const agent = await serveAgent(await tolerantMember(t), { address })
    t.after(() => agent.close())
    await assertSurvives(t, { method, agent: address }, 'ERR_AGENT_UNAVAILABLE')
  })
