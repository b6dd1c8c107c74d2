import assert from 'node:assert/strict'
import { test } from 'node:test'
import { linked, watch } from '../scripted.ts'

async function scene() {
  const all = await linked()
  const movable = new Set<number>()
  const recalled: number[] = []
  const call = (order: number) =>
    watch(
      all.a.links.sender
        .request('b', 't', '', undefined, {
          method: 'requestOwner',
          hasTimeout: false,
          order,
          keepFrame: () => undefined,
          canMove: () => movable.has(order),
          onRecalled: () => void recalled.push(order),
        })
        .then<void>(() => undefined),
    )
  return { ...all, movable, recalled, call, sent: () => all.link.take('request', 'recall', 'recallsDone') }
}

test('confirms a drain, and recalls a request once, when it can move and no round is open', async () => {
  const { link, run, movable, call, sent } = await scene()
  call(1)
  call(2)
  await run(1)
  await link.send('draining')
  assert.equal(sent(), 'request t, request t, recallsDone')
  movable.add(1)
  await run(500)
  assert.equal(sent(), '')
  await link.send('recallsDone')
  await link.send('recallsDone')
  assert.equal(link.count('recall'), 1)
  movable.add(2)
  await run(500)
  assert.deepEqual(link.numbersOf('recall'), link.numbersOf('request').slice(-2))
})

for (const end of ['recallsDone', 'close'])
  test(`holds queued requests behind the sent ones until ${end}`, async () => {
    const { link, run, movable, recalled, call } = await scene()
    for (const order of [1, 2, 3]) movable.add(order)
    call(1)
    await run(1)
    await link.send('throttle t')
    call(3)
    call(2)
    await link.send('draining')
    await link.send('failure recalled #last', 'resume t')
    assert.equal(link.take('request'), 'request t')
    assert.equal(link.count('recallsDone'), 1)
    assert.deepEqual(recalled, [1])
    await (end === 'close' ? link.close() : link.send(end))
    assert.deepEqual(recalled, [1, 2, 3])
  })
