/** A shutdown ends the timers of all features, also of those that are in the middle of a wait. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { presence } from 'folkmoot/presence'
import { addressOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'

const HOUR_MS = 3_600_000
const LONG = { timeout: HOUR_MS }

const never = () => new Promise<never>(() => undefined)
const countTimers = () => process.getActiveResourcesInfo().filter((type) => type === 'Timeout').length

function timersOf(cluster: Cluster) {
  return objects(cluster, 'timers', {
    initial: { at: 0 },
    methods: { set: (timer, at: number) => (timer.at = at), read: ({ at }) => at },
    alarmAt: ({ at }) => at || undefined,
    alarm: () => undefined,
  })
}

/** Each starts work that has not ended when its promise resolves. `b` has a handler that hangs. */
const WORK: Record<string, (a: Cluster, b: Cluster, abandon: (call: Promise<unknown>) => void) => unknown> = {
  nothing: () => undefined,
  'requests in a backlog': (a, _, abandon) => {
    for (let i = 0; i < 3; i++) abandon(a.request('b', 'hang', '', LONG))
  },
  'waiting jobs': (a, _, abandon) => {
    for (let i = 0; i < 3; i++) abandon(a.requestAny('hang', '', LONG))
  },
  'a request for an owner': (a, _, abandon) =>
    abandon(a.requestOwner('key', 'nobody', '', { ...LONG, tags: {} })),
  'a new subscription': (a, _, abandon) => abandon(a.subscribe('late', () => undefined).ready),
  'an open query': (a) => void a.query('question', '', LONG),
  'a user event': (a) => a.userEvent('deploy'),
  'a wait for members': (a, _, abandon) => abandon(a.waitFor({}, 3)),
  'a key rotation': (a, _, abandon) => abandon(a.keys.rotate(undefined, { grace: HOUR_MS })),
  'an alarm': async (a, b) => {
    timersOf(b)
    await timersOf(a)
      .get('key')
      .set(Date.now() + HOUR_MS)
  },
  presence: (a, b) => Promise.all([presence(a, 'online'), presence(b, 'online')]),
}

for (const [name, start] of Object.entries(WORK))
  for (const ending of ['shutdown', 'leave'] as const)
    test(`no timer outlives ${ending === 'leave' ? 'a leave and ' : ''}a shutdown during ${name}`, async (t) => {
      const options = { encryptionKeys: [new Uint8Array(32).fill(1)], leavePropagateDelay: 0 }
      const before = countTimers()
      const [a, b] = await Promise.all(
        ['a', 'b'].map((nodeName) => tolerantMember(t, { ...options, nodeName })),
      )
      await a.join([addressOf(b)])
      b.subscribe('hang', never, { concurrency: 1 })
      b.subscribe('echo', () => undefined)
      await a.request('b', 'echo')
      await start(a, b, (call) => void call.catch(() => undefined))
      await a.request('b', 'echo')
      if (ending === 'leave') await b.leave()
      await Promise.all([a.shutdown(), b.shutdown()])
      await setImmediate()
      assert.equal(countTimers(), before)
    })
