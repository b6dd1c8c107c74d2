/** Queries that the application may still answer: how long they are kept. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { QueryEvent } from '../../../../src/cluster/event-types.ts'
import { OpenQueries } from '../../../../src/cluster/events/open-queries.ts'
import { withMethods } from '../../../../src/mail/payload.ts'

test('forgets a query that nobody has answered when its deadline has passed', async () => {
  let now = 0
  let wake: () => void = () => undefined
  const thread = {
    date: () => now,
    sleep: (milliseconds: number) =>
      new Promise<void>((resolve) => {
        wake = () => {
          now += milliseconds
          resolve()
        }
      }),
  }
  const queries = new OpenQueries(async () => undefined, undefined, {
    ...thread,
    showWarning: () => undefined,
  })
  const query: QueryEvent = withMethods({
    ...{ type: 'query', name: 'health', source: 'one', lamportTime: 1, deadline: 1_000 },
    payload: new Uint8Array(800),
    respond: async () => undefined,
  })
  queries.add(query)
  const [{ over }] = queries.list
  wake()
  // Nobody asks for the list meanwhile, which would forget the query too.
  await over
  assert.deepEqual(queries.list, [])
})
