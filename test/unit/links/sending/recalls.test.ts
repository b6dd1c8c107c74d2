import assert from 'node:assert/strict'
import { test } from 'node:test'
import { linked, Script, watch } from '../scripted.ts'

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
          isRetrying: false,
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

test('a recalled request has not run, and needs no cancellation', async () => {
  const { link, run, call } = await scene()
  const request = call(1)
  await run(1)
  await link.send('failure recalled #last')
  assert.equal(request.state, 'not-alive')
  assert.equal(link.count('cancel'), 0)
})

test('a member can take over once it is known to subscribe, and not while it drains or has no link', async () => {
  for (const end of ['draining', 'unsubscribe t', 'close', 'left']) {
    const { a, member, run, call } = await scene()
    const next = member('c')
    call(1)
    const { sender } = a.links
    const canTakeOver = () => sender.destination('c').canTakeOver(sender.requests.values()[0])
    assert.equal(canTakeOver(), false)
    await run(1)
    assert.equal(canTakeOver(), true)
    next.answer = 'silence'
    if (end === 'left') next.list(end)
    else await (end === 'close' ? next.link.close() : next.link.send(end))
    await run()
    assert.equal(canTakeOver(), false, end)
  }
})

test('requests avoid a draining process of a share, unless all drain', async () => {
  const { b, request, run } = new Script()
  b.processes = [1, 2]
  await request()
  await run(100)
  const [first, second] = b.processes.map((id) => b.linkTo(id))
  first.take()
  await first.send('draining')
  for (let i = 0; i < 2; i++) await request()
  assert.equal(first.take('request'), '')
  await second.send('draining')
  for (let i = 0; i < 2; i++) await request()
  assert.equal(first.take('request'), 'request t')
})
