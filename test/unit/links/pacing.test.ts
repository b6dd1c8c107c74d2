/** How many asynchronous handlers start in a turn of the event loop. The first estimate is 2 ms for each. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeFrame, FRAME } from '../../../src/links/frames/protocol.ts'
import { numbers } from './scene.ts'
import { hello, Script } from './scripted.ts'

/** A process with a long backlog, whose event loop and clocks the test drives. */
async function loop(frames: (string | Uint8Array)[] = Array(400).fill('message t')) {
  const clock = { now: 10_000, busyMs: 5_000 }
  const tasks: (() => void)[] = []
  const timers = new Map<() => void, number>()
  const running: ((value: unknown) => void)[] = []
  const { a, dial } = new Script({
    now: () => clock.now,
    busyMs: () => clock.busyMs,
    defer: (task) => tasks.push(task),
    timer: (ms, task) => {
      timers.set(task, clock.now + ms)
      return () => timers.delete(task)
    },
  })
  let started = 0
  a.subscribe('t', () => {
    started += 1
    return new Promise((resolve) => running.push(resolve))
  })
  const spend = (ms: number) => {
    clock.now += ms
    clock.busyMs += ms
  }
  /** Idles, does other work, and finishes handlers that take `each` ms. Returns how many have started. */
  const turn = async ({ idle = 0, work = 0, finish = 0, each = 0, isComplete = true } = {}) => {
    clock.now += idle
    spend(work)
    for (const resolve of running.splice(0, finish)) {
      spend(each)
      resolve(undefined)
      await Promise.resolve()
      await Promise.resolve()
    }
    for (const [task, at] of [...timers]) if (at <= clock.now && timers.delete(task)) task()
    if (isComplete) for (const task of tasks.splice(0)) task()
    const count = started
    started = 0
    return count
  }
  const turns = async (count: number, step?: Parameters<typeof turn>[0]) => {
    const counts = []
    for (let i = 0; i < count; i++) counts.push(await turn(step))
    return counts.join(' ')
  }
  const link = await dial('b', 7, [hello(), ...frames])
  return { a, link, first: await turn(), turn, turns, tasks, timers }
}

const ALL = Number.POSITIVE_INFINITY
const withDeadline = (ms: number) => [
  encodeFrame(FRAME.deadline, ms, '', Buffer.alloc(4)),
  ...numbers(400).map((id) => `request t #${id}`),
]

test('starts 50 ms of work at once, and then as time passes, without spinning', async () => {
  const { a, first, turns, tasks, timers } = await loop()
  assert.deepEqual(
    [first, await turns(3, { idle: 10 }), await turns(2), tasks.length],
    [25, '5 5 5', '0 0', 0],
  )
  await a.links.close(new Error())
  await turns(2, { idle: 10 })
  assert.equal(timers.size, 0)
})

for (const [work, expected] of [
  [0, '10 10 10 10 35 20 20 20 20 70'],
  [15, '10 10 10 10 19 13 13 14 13 25'],
  [20, '10 10 10 10 12 10 11 10 11 12'],
] as const)
  test(`lowers the estimate every 100 ms to a utilization of ${5 * work}%, within 50% to 95%`, async () => {
    const { turns } = await loop()
    assert.deepEqual(await turns(10, { idle: 20 - work, work }), expected)
  })

for (const [work, expected] of [
  [4, '5 5 5 80'],
  [5, '5 5 5 5'],
] as const)
  test(`starts ${expected} when requests have waited for 5% of their time at a utilization of ${10 * work}%`, async () => {
    const { turns } = await loop(withDeadline(800))
    assert.deepEqual(await turns(4, { idle: 10 - work, work }), expected)
  })

for (const [each, expected] of [
  [2, '25 25'],
  [5, '10 10'],
  [100, '1 1'],
] as const)
  test(`adapts its bursts to handlers of ${each} ms`, async () => {
    const { turns } = await loop()
    await turns(2, { finish: ALL, each })
    assert.equal(await turns(2, { finish: ALL, each }), expected)
  })

test('lowers the estimate of cheap handlers to a quarter at a time', async () => {
  const { turns } = await loop()
  assert.equal(await turns(2, { finish: ALL }), '100 275')
})

test('does not lower the estimate before most calls have finished', async () => {
  const { turn } = await loop()
  assert.deepEqual([await turn({ finish: 3, idle: 10 }), await turn({ finish: 3, idle: 10 })], [5, 5])
})

for (const [name, step, expected] of [
  ['is short', { finish: 4, work: 29 }, '15 0'],
  ['has too few handlers to blame', { finish: 3, work: 60 }, '25 0'],
  ['is explained by the estimate', { finish: 20, each: 2.5 }, '25 0'],
  ['is not', { finish: 4, each: 7.5 }, '0 4'],
] as const)
  test(`starts ${expected} after a turn that ${name}`, async () => {
    const { turn } = await loop()
    assert.deepEqual(`${await turn(step)} ${await turn()}`, expected)
  })

test('blames 32 running handlers for a long turn, and trusts the new estimate for 500 ms', async () => {
  const { turn, turns } = await loop(withDeadline(9_000))
  assert.deepEqual([await turn({ idle: 14 }), await turn({ work: 320 }), await turn()], [7, 0, 5])
  assert.equal(await turns(6, { idle: 100 }), '5 5 5 5 10 20')
})

test('keeps the estimate if the running handlers explain a long turn', async () => {
  const { turn } = await loop()
  assert.deepEqual([await turn({ idle: 14 }), await turn({ work: 50 }), await turn()], [7, 0, 25])
})

test('does not blame handlers if a turn without them is long too, until ten times as long has passed', async () => {
  const { turn, turns } = await loop()
  await turn({ idle: 14 })
  assert.equal(await turns(3, { work: 90 }), '0 25 25')
  assert.equal(await turn({ work: 209 }), 27)
  assert.equal(await turn({ idle: 510, work: 90 }), 53)
  assert.equal(await turn({ work: 90 }), 0)
})

test('halves the estimate for each turn in which handlers add little to the other work', async () => {
  const { turn, turns } = await loop()
  await turn({ idle: 14 })
  await turns(2, { work: 60 })
  assert.deepEqual(
    [
      await turn({ work: 90, finish: 1 }),
      await turns(2, { work: 60, finish: 1 }),
      await turn({ work: 150, finish: 1 }),
    ],
    [25, '50 100', 0],
  )
})

test('waits at most three turns for handlers that keep finishing', async () => {
  const { turns } = await loop()
  assert.equal(await turns(4, { finish: 4, each: 10 }), '0 0 0 25')
})

test('adds up the long turns before one that takes under a third of their mean', async () => {
  const { turn, turns } = await loop()
  assert.deepEqual([await turns(2, { finish: 10, each: 12.5 }), await turn({ work: 41 })], ['0 0', 4])
})

for (const [idle, each, expected] of [
  [60, 2, 25],
  [0, 3, 0],
  [60, 3, 0],
])
  test(`starts ${expected} ahead of the end of a long turn, if handlers wait ${idle} ms and work ${each} ms`, async () => {
    const { turn } = await loop()
    assert.deepEqual(await turn({ idle, finish: 16, each, isComplete: false }), expected)
  })

test('watches the turns of 32 handlers by a timer for 2 s', async () => {
  const { turn, turns, timers } = await loop(Array(32).fill('message t'))
  await turn({ idle: 14 })
  await turn({ idle: 1_990 })
  await turns(2)
  assert.equal(timers.size, 2)
  await turn({ idle: 10 })
  assert.equal(timers.size, 1)
})

test('does not take the work between two bursts for a long turn', async () => {
  const { link, turn, turns, timers } = await loop(Array(8).fill('message t'))
  await turns(2)
  assert.equal(timers.size, 1)
  await turn({ work: 400 })
  await turn({ finish: 4 })
  await link.send(...Array(50).fill('message t'))
  assert.equal(await turns(2), '25 0')
})

for (const [count, expected] of [
  [3, 25],
  [4, 31],
  [8, 31],
])
  test(`starts ${expected} at once after ${count} calls have shown that the first eight of a subscription are cheap`, async () => {
    const { link, turn } = await loop(Array(count).fill('message t'))
    await turn({ finish: ALL })
    await link.send(...Array(60).fill('message t'))
    assert.deepEqual(await turn(), expected)
  })

for (const [finish, expected] of [
  [7, 25],
  [8, 29],
])
  test(`starts ${expected} at once after ${finish} of 8 calls have taken 1 ms each`, async () => {
    const { link, turn } = await loop(Array(8).fill('message t'))
    await turn({ finish, each: 1, idle: 20 })
    await link.send(...Array(60).fill('message t'))
    assert.deepEqual(await turn(), expected)
  })

test('measures the cost anew after 2 s', async () => {
  const { link, turn } = await loop(Array(4).fill('message t'))
  await turn({ finish: ALL, each: 7, idle: 1_972 })
  await link.send(...Array(4).fill('message t'))
  await turn({ finish: ALL })
  await link.send(...Array(60).fill('message t'))
  assert.equal(await turn(), 31)
})

test('blames only the handlers that still run for a long turn in which none has finished', async () => {
  const { turn } = await loop()
  assert.deepEqual([await turn({ finish: 5, idle: 24 }), await turn({ work: 320 }), await turn()], [12, 0, 5])
})

for (const [idle, expected] of [
  [9, 0],
  [10, 25],
])
  test(`${idle < 10 ? 'adds' : 'does not add'} the calls of a turn of ${idle} ms to those of the next`, async () => {
    const { turn } = await loop()
    await turn({ idle, finish: 2 })
    assert.deepEqual(await turn({ finish: 2, work: 60 }), expected)
  })

test('starts nothing ahead if the next calls would resume before the running ones are done', async () => {
  const { turn } = await loop()
  assert.equal(await turn({ idle: 1, finish: 16, each: 2, isComplete: false }), 0)
  assert.equal(await turn({ finish: 1, each: 2, isComplete: false }), 18)
})

test('does not hurry for the deadline of an earlier backlog', async () => {
  const { link, turn, turns } = await loop(withDeadline(800).slice(0, 31))
  await turn({ idle: 10 })
  await turn({ idle: 10 })
  await turn({ idle: 200, finish: 1 })
  await link.send(...Array(100).fill('message t'))
  assert.deepEqual([await turn(), await turns(2, { idle: 10 })], [25, '5 5'])
})

test('hurries at most every 5 ms', async () => {
  const { turn } = await loop(withDeadline(40))
  assert.deepEqual([await turn({ idle: 4, finish: 1 }), await turn({ idle: 1, finish: 1 })], [2, 76])
})

test('keeps nothing running when its handlers have finished', async () => {
  const { turn, turns, tasks } = await loop(Array(4).fill('message t'))
  await turn({ finish: ALL })
  await turns(2)
  assert.deepEqual(tasks, [])
})
