/**
 * Members whose program replaces timers and clocks by fakes that stand still, as test runners do.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import type { Cluster, Threads } from 'folkmoot'
import { addressOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { textOf } from '../../../support/text.ts'

async function pair(t: TestContext, threads: Threads): Promise<[Cluster, Cluster]> {
  const create = (nodeName: string) => tolerantMember(t, { nodeName, threads })
  return [await create('one'), await create('two')]
}

for (const threads of ['one', 'none'] as const)
  test(`joins, asks and leaves while all timers are fakes (threads: ${threads})`, {
    timeout: 60_000,
  }, async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'setImmediate', 'Date'] })
    const [one, two] = await pair(t, threads)
    await two.join([addressOf(one)])
    two.on('query', (query) => query.respond('fine'))
    const heard = once(two, 'user-event')
    await one.userEvent('deploy')
    await heard
    const { answers } = await one.query('health', '', { nodes: ['two'] }).finished
    assert.deepEqual(
      answers.map(({ payload }) => textOf(payload)),
      ['fine'],
    )
    assert.equal((await two.leave()).told, 1)
  })
