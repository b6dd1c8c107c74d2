import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Search, type SearchContext } from '../../../../workers/share/search.ts'

/** The search of a process that has left, which finds no claim. It is stopped at its third poll. */
function searchAfterLeave() {
  let polls = 0
  const rendezvous = {
    release: () => undefined,
    others: async () => {
      if (++polls === 3) await search.stop()
      return []
    },
  }
  const context = { rendezvous, hasLeft: () => true, hasStarted: () => true }
  const search: Search = new Search(context as unknown as SearchContext)
  return { search, polls: () => polls }
}

test('a process that has left waits for the successor, which can be without a claim for a moment', async () => {
  const { search, polls } = searchAfterLeave()
  await search.find(undefined, 'other')
  assert.equal(polls(), 3)
})

test('a process that has left gives up at once if there is no successor', async () => {
  await assert.rejects(searchAfterLeave().search.find(undefined, 'none'), { code: 'ERR_CLUSTER_LEFT' })
})
