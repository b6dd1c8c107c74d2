/**
 * Commands to the actors: their order, errors and ends are the same whichever threads the
 * actors use.
 */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import type { Cluster, ClusterOptions, QueryEvent } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'
import { plant } from '../../../support/faults/faults.ts'
import { tolerantMember } from '../../../support/members.ts'

let last = 0

async function lone(t: TestContext, threads: 'per-actor' | 'one' | 'none', options: ClusterOptions = {}) {
  last += 1
  const nodeName = `commands-${process.pid}-${last}`
  const faults = plant(nodeName)
  const cluster = await tolerantMember(t, { threads, ...options, nodeName })
  return { cluster, faults }
}

/**
 * Sends three commands at once. The second must see the effect of the first, and not that
 * of the third.
 */
async function checkOrder(cluster: Cluster): Promise<void> {
  const [before, stats, after] = await Promise.all([
    cluster.userEvent('before'),
    cluster.stats(),
    cluster.userEvent('after'),
  ])
  assert.equal(stats.serf.event_time, before.lamportTime + 1)
  assert.equal(after.lamportTime, before.lamportTime + 1)
}

/**
 * Sends a response that is too long, a good one, and a second one, and keeps the codes of
 * the errors.
 */
async function answerBadly(query: QueryEvent, codes: string[]): Promise<void> {
  const refused = (error: { code: string }) => codes.push(error.code)
  await query.respond('x'.repeat(10_000)).catch(refused)
  await query.respond('good')
  await query.respond('again').catch(refused)
}

describe('commands', { concurrency: 2 }, () => {
  for (const threads of ['per-actor', 'one', 'none'] as const) {
    test(`carries out commands in the order of the calls (threads: ${threads})`, async (t) => {
      const { cluster } = await lone(t, threads)
      for (let i = 0; i < 100; i++) await checkOrder(cluster)
    })

    test(`rejects refused commands with their codes (threads: ${threads})`, async (t) => {
      const { cluster } = await lone(t, threads)
      await assert.rejects(cluster.userEvent('deploy', 'x'.repeat(1_000)), { code: 'ERR_EVENT_TOO_LARGE' })
      const codes: string[] = []
      cluster.on('query', (query) => answerBadly(query, codes))
      const { answers } = await cluster.query('q').finished
      assert.equal(answers.length, 1)
      while (codes.length < 2) await turn()
      assert.deepEqual(codes, ['ERR_RESPONSE_TOO_LARGE', 'ERR_QUERY_ANSWERED'])
    })

    test(`rejects in-flight events when gossip ends (threads: ${threads})`, async (t) => {
      const { cluster, faults } = await lone(t, threads)
      const restarted = new Promise((resolve) => cluster.once('restarted', resolve))
      let isOver = false
      const codes = new Set<string>()
      const send = async () => {
        while (!isOver) {
          await cluster.userEvent('deploy').catch((error) => codes.add(error.code))
          // Without threads each event is sent at once, and nothing else would get a turn.
          if (threads === 'none') await turn()
        }
      }
      faults.inject('gossip', 'throw')
      // Each loop sends its next event as soon as it has a reply, so that some are always
      // under way.
      const sending = Array.from({ length: 20 }, send)
      await restarted
      isOver = true
      await Promise.all(sending)
      assert.deepEqual([...codes], ['ERR_ACTOR_EXITED'])
      assert.ok((await cluster.userEvent('deploy')).lamportTime > 0)
    })
  }
})

test('keeps order and errors in the simulator', async (t) => {
  const sim = await simulate({ nodes: 1 })
  t.after(() => sim.end())
  const [{ cluster }] = sim.nodes
  for (let i = 0; i < 100; i++) await sim.settled(checkOrder(cluster))
  await assert.rejects(sim.settled(cluster.userEvent('deploy', 'x'.repeat(1_000))), {
    code: 'ERR_EVENT_TOO_LARGE',
  })
  const codes: string[] = []
  cluster.on('query', (query) => answerBadly(query, codes))
  await sim.settled(cluster.query('q').finished)
  await sim.until(() => codes.length === 2)
  assert.deepEqual(codes, ['ERR_RESPONSE_TOO_LARGE', 'ERR_QUERY_ANSWERED'])
})
