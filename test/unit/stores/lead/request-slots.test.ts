/** The limit of requests in flight, with one slot. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { StoreUnavailable } from '../../../../src/errors/stores.ts'
import { RequestSlots } from '../../../../src/stores/lead/request-slots.ts'

test('requests take turns in their order, however long they have waited', async () => {
  const slots = new RequestSlots(1)
  const steps: string[] = []
  const send = async (name: string) => {
    steps.push(`${name} starts`)
    await nextTurn()
    steps.push(`${name} ends`)
  }
  await Promise.all(['a', 'b'].map((name) => slots.run(0, () => send(name))))
  await slots.run(0, () => send('c'))
  assert.deepEqual(steps, ['a starts', 'a ends', 'b starts', 'b ends', 'c starts', 'c ends'])
})

test('an outage fails only the requests that have waited for their timeout', async () => {
  const slots = new RequestSlots(1)
  const outage = new StoreUnavailable('store', [])
  const outcomes = [
    slots.run(0, () => Promise.reject(outage)),
    slots.run(0, async () => 'overdue'),
    slots.run(600_000, async () => 'sent'),
  ].map((outcome) => outcome.catch((error: unknown) => error))
  assert.deepEqual(await Promise.all(outcomes), [outage, outage, 'sent'])
})
