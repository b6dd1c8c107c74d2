/** The limit of unread bytes applies to each link by itself. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MAX_UNREAD_LINK_BYTES } from '../../../src/mail/link-window.ts'
import { LinkWorld } from '../../support/link-world.ts'
import { dial } from '../links/scene.ts'

test('closes only the link that exceeds its own limit of unread bytes', async () => {
  const world = new LinkWorld()
  const [a, b] = [world.add('a'), world.add('b')]
  b.block()
  const ends = [await dial(a.host), await dial(a.host)]
  const most = new Uint8Array(0.75 * MAX_UNREAD_LINK_BYTES)
  const closedAfter = async (...writers: typeof ends) => {
    for (const end of writers) end.write(most)
    await world.run(10)
    return ends.map(({ isClosed }) => isClosed)
  }
  assert.deepEqual(await closedAfter(...ends), [false, false])
  assert.deepEqual(await closedAfter(ends[1]), [false, true])
})
