import assert from 'node:assert/strict'
import { test } from 'node:test'
import { waitForRest } from '../../support/large/rest.ts'

const MEMBERS = 30

/** The seconds until a cluster counts as resting, if it has extra traffic in its first seconds. */
async function secondsUntilRest(
  extra: 'connections' | 'datagrams',
  busySeconds: number,
): Promise<number | undefined> {
  let seconds = 0
  const read = () => {
    const traffic = { datagrams: 2 * MEMBERS * seconds, connections: 2 * seconds, bytes: 0 }
    traffic[extra] += MEMBERS * Math.min(seconds, busySeconds)
    return traffic
  }
  const isAtRest = await waitForRest(MEMBERS, read, async (ms) => {
    seconds += ms / 1_000
  })
  return isAtRest ? seconds : undefined
}

test('waits for the periodic push/pulls of a quiet cluster', async () => {
  assert.equal(await secondsUntilRest('connections', 0), 30)
})

for (const extra of ['connections', 'datagrams'] as const)
  test(`waits until the ${extra} after the joins have ended`, async () => {
    assert.equal(await secondsUntilRest(extra, 40), 60)
  })

test('gives up on a cluster that never rests', async () => {
  assert.equal(await secondsUntilRest('connections', Number.POSITIVE_INFINITY), undefined)
})
