/**
 * `lead()` with a real etcd, while leaders are killed and stopped and etcd itself fails.
 * `etcdctl watch` is the judge.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'
import { EtcdServer } from '../../../support/servers/etcd-server.ts'
import { without } from '../../../support/servers/programs.ts'
import { StoreMember } from '../../../support/servers/store-member.ts'
import { LEAD_KEY } from '../../../support/servers/store-program.ts'

/** An extended run uses the default, for which the guide gives the times. */
const TTL_MS = IS_FULL_MATRIX ? 10_000 : 4_000
const WAIT = { within: 60_000 }

test('one process leads at a time, whatever fails, and no write of a former term is taken', {
  skip: without('etcd'),
}, async (t) => {
  const etcd = await EtcdServer.start(t)
  const written = etcd.watch(LEAD_KEY)
  const start = async (nodeName: string) => {
    const member = await StoreMember.start(t)
    await member.call('start', { nodeName, bind: '127.0.0.1:0', threads: 'none' })
    await member.call('useEtcd', { url: etcd.url })
    await member.call('meet', 'leaders')
    await member.call('leadFrom', 'job', TTL_MS)
    return member
  }
  const members = new Set(await Promise.all(['a', 'b', 'c'].map(start)))
  /** The member that writes, once it is another one than before. */
  const next = async (
    what: string,
    before: string | undefined,
  ): Promise<{ leader: StoreMember; token: string }> => {
    const from = performance.now()
    const token = await eventually(
      `a leader after ${what}`,
      () => {
        const last = written().at(-1)
        return last !== before && last
      },
      WAIT,
    )
    t.diagnostic(`${what}: next write after ${((performance.now() - from) / 1_000).toFixed(1)} s`)
    for (const leader of members) {
      const terms = await leader.call('terms')
      if (terms.some((term) => String(term.token) === token)) return { leader, token }
    }
    throw new Error(`nobody has the token ${token}`)
  }
  const hasEnded = async ({ leader, token }: { leader: StoreMember; token: string }) =>
    (await leader.call('terms')).some((term) => String(term.token) === token && term.endedAt > 0)

  const first = await next('the start', undefined)
  members.delete(first.leader)
  await first.leader.kill()

  const second = await next('a kill', first.token)
  second.leader.signal('SIGSTOP')
  members.delete(second.leader)
  const third = await next('a stop', second.token)
  members.add(second.leader)
  second.leader.signal('SIGCONT')
  await eventually('the stopped process ends its term', () => hasEnded(second))

  const leaving = third.leader.call('end', 'leave')
  members.delete(third.leader)
  const fourth = await next('a leave', third.token)
  await leaving

  etcd.server.signal('SIGSTOP')
  await eventually('the term ends by the clock of the process', () => hasEnded(fourth), WAIT)
  etcd.server.signal('SIGCONT')
  const fifth = await next('a stop of etcd', fourth.token)
  await etcd.server.kill()
  etcd.server.restart()
  const count = written().length
  await eventually('somebody writes after a restart of etcd', () => written().length > count, WAIT)
  await eventually(
    'the cluster is as it was',
    async () => (await fifth.leader.call('alive')) === members.size,
    WAIT,
  )

  const tokens = written().map(Number)
  assert.deepEqual(
    tokens,
    tokens.toSorted((a, b) => a - b),
    'a former term has written',
  )
})
