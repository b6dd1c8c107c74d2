/** What happens to one sender must not affect another. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Script } from '../scripted.ts'

const MAX_HANDSHAKES_PER_MEMBER = 256

for (const failed of ['b', 'c'])
  test(`the failure of ${failed} ends only the doubt about its own messages`, async () => {
    const { a, b, member, dial, hold, run } = new Script()
    const members = new Map([
      ['b', b],
      ['c', member('c')],
    ])
    const lost: string[] = []
    a.onLost = (source) => lost.push(source)
    hold('t')
    for (const name of members.keys()) {
      const link = await dial(name)
      await link.send('message t')
      await link.close()
    }
    members.get(failed)?.list('failed')
    await run(1_000)
    assert.deepEqual(lost, [failed])
  })

test('a member with too many handshakes loses its own oldest one', async () => {
  const { dial } = new Script()
  const links = [await dial('c', 1, [])]
  for (let i = 0; i <= MAX_HANDSHAKES_PER_MEMBER; i++) links.push(await dial('b', i, []))
  assert.deepEqual(
    links.flatMap(({ isClosed }, index) => (isClosed ? [index] : [])),
    [1],
  )
})
