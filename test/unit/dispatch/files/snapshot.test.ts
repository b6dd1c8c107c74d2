/**
 * The snapshot on a simulated disk: the tests of Serf's `Snapshotter`, full and read-only disks,
 * crashes, and names that look like lines.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EVENT } from '../../../../src/mail/event-records.ts'
import { SeededRandom } from '../../../../src/util/random.ts'
import { LoneSnapshot, memberEvents, PATH, userEvents } from '../../../support/actors/snapshot-alone.ts'
import fc from '../../../support/fast-check.ts'
import { utf8 } from '../../../support/text.ts'

const addresses = (map: ReadonlyMap<string, string>) => Object.fromEntries(map)

function lived(leaves: 'forget' | 'keep' = 'forget'): LoneSnapshot {
  const lone = new LoneSnapshot(1, leaves)
  lone.restart(leaves)
  lone.snapshot.addEvents(userEvents(42))
  lone.snapshot.addEvents(memberEvents([EVENT.memberJoin, 'foo', 1]))
  lone.snapshot.addEvents(memberEvents([EVENT.memberFailed, 'foo', 1]))
  lone.snapshot.addEvents(memberEvents([EVENT.memberJoin, 'foo', 1]))
  lone.snapshot.setMemberTime(101)
  lone.run(1_000)
  return lone
}

test('restores Lamport times and members', () => {
  const lone = lived()
  for (let start = 0; start < 2; start++) {
    const { clocks, alive, failed } = lone.restart()
    assert.deepEqual(clocks, { member: 100, event: 42, query: 0 })
    assert.deepEqual(addresses(alive), { foo: '127.0.0.1:5000' })
    assert.equal(failed.size, 0)
    lone.run(1_000)
  }
})

test('writes nothing while it is held, and has the events on disk when the release is done', () => {
  const lone = new LoneSnapshot()
  lone.snapshot.hold('release')
  const line = lone.snapshot.addEvents(userEvents(42))
  lone.snapshot.sync(() => undefined)
  lone.run(1_000)
  assert.equal(lone.disk.read(PATH), undefined)
  assert.equal(lone.written, line, 'the start does not wait for the event')
  let textAtRelease = ''
  lone.snapshot.release(() => {
    textAtRelease = lone.text
  })
  lone.run(1_000)
  assert.equal(textAtRelease, 'event-clock: 42\n')
})

test('ends a hold at a leave, and at an event for an application that listens', () => {
  const [leaving, listening] = [new LoneSnapshot(), new LoneSnapshot()]
  leaving.snapshot.hold('release')
  leaving.snapshot.leave()
  leaving.run(1_000)
  assert.equal(leaving.text, 'leave\n')

  listening.snapshot.hold('event')
  listening.snapshot.addEvents(memberEvents([EVENT.memberJoin, 'foo', 1]))
  listening.run(1_000)
  assert.equal(listening.disk.read(PATH), undefined)
  const line = listening.snapshot.addEvents(userEvents(42))
  assert.ok(listening.written < line)
  listening.run(1_000)
  assert.match(listening.text, /^alive: foo .*\nevent-clock: 42\n$/)
})

test('forgets the members after a leave, but not the events that were delivered', () => {
  const lone = lived()
  lone.snapshot.leave()
  lone.snapshot.addEvents(userEvents(50))
  lone.snapshot.addEvents(memberEvents([EVENT.memberJoin, 'bar', 2]))
  lone.run(1_000)
  const { clocks, alive } = lone.restart()
  assert.deepEqual(clocks, { member: 0, event: 50, query: 0 })
  assert.equal(alive.size, 0)
})

test('writes the member clock even after a leave', () => {
  const lone = lived()
  lone.snapshot.leave()
  lone.snapshot.setMemberTime(104)
  lone.run(1_000)
  assert.match(lone.text, /\nleave\nevent-clock: 42\nclock: 103\n$/)
  assert.deepEqual(lone.restart().clocks, { member: 103, event: 42, query: 0 })
})

test('keeps everything after a leave with rejoinAfterLeave', () => {
  const lone = lived('keep')
  lone.snapshot.leave()
  lone.run(1_000)
  const { clocks, alive } = lone.restart('keep')
  assert.deepEqual(clocks, { member: 100, event: 42, query: 0 })
  assert.deepEqual(addresses(alive), { foo: '127.0.0.1:5000' })
})

test('replaces a long file', () => {
  const lone = new LoneSnapshot()
  lone.restart()
  lone.snapshot.addEvents(memberEvents([EVENT.memberJoin, 'foo', 1]))
  for (let time = 1; time <= 12_000; time++) {
    lone.snapshot.addEvents(userEvents(time))
    lone.run(6)
  }
  assert.equal(lone.counters.report({}).histograms['serf.snapshot.compact']?.count, 1)
  assert.ok(lone.text.length < 131_072, `${lone.text.length} bytes`)
  const { clocks, alive } = lone.restart()
  assert.equal(clocks.event, 12_000)
  assert.deepEqual(addresses(alive), { foo: '127.0.0.1:5000' })
})

test('keeps failed members until they are reaped', () => {
  const lone = new LoneSnapshot()
  lone.restart()
  lone.snapshot.addEvents(memberEvents([EVENT.memberJoin, 'foo', 1], [EVENT.memberJoin, 'bar', 2]))
  lone.snapshot.addEvents(memberEvents([EVENT.memberFailed, 'foo', 1]))
  lone.run(1_000)
  assert.match(lone.text, /\nnot-alive: foo\n# failed: foo 127\.0\.0\.1:5000\n/)
  const first = lone.restart()
  assert.deepEqual(addresses(first.failed), { foo: '127.0.0.1:5000' })
  assert.deepEqual(addresses(first.alive), { bar: '127.0.0.2:5000' })
  lone.snapshot.addEvents(memberEvents([EVENT.memberReap, 'foo', 1]))
  lone.run(1_000)
  assert.equal(lone.restart().failed.size, 0)
})

test('writes any name without forging a line', () => {
  const names = [
    utf8('x\nclock: 900'),
    utf8('y\r\nnot-alive: bar'),
    utf8('with blank 10.0.0.1:7946'),
    utf8('100%0A'),
    Uint8Array.of(0xff, 0xfe, 0x00, 0x7f),
    utf8('Gruß 🌍'),
  ]
  const lone = new LoneSnapshot()
  lone.restart()
  lone.snapshot.addEvents(memberEvents([EVENT.memberJoin, 'bar', 200]))
  for (const [i, name] of names.entries())
    lone.snapshot.addEvents(memberEvents([EVENT.memberJoin, name, i + 1]))
  lone.run(1_000)
  for (const line of lone.text.split('\n')) assert.doesNotMatch(line, /^(clock|not-alive)/)
  const { alive, clocks } = lone.restart()
  assert.equal(clocks.member, 0)
  const expected = [utf8('bar'), ...names].map((name) => Buffer.from(name).toString('latin1'))
  assert.deepEqual([...alive.keys()], expected)
  for (const name of names) lone.snapshot.addEvents(memberEvents([EVENT.memberFailed, name, 9]))
  lone.run(1_000)
  assert.deepEqual([...lone.restart().failed.keys()], expected.slice(1))
  for (const name of names) lone.snapshot.addEvents(memberEvents([EVENT.memberLeave, name, 9]))
  lone.run(1_000)
  const last = lone.restart()
  assert.deepEqual([...last.alive.keys(), ...last.failed.keys()], ['bar'])
})

test('ignores a line that a crash has cut off', () => {
  const lone = new LoneSnapshot()
  lone.disk.write(PATH, utf8('alive: foo 127.0.0.1:5000\nevent-clock: 40\nevent-clock: 123'))
  lone.disk.mode = 'no-new-files'
  assert.deepEqual(lone.restart().clocks, { member: 0, event: 40, query: 0 })
  lone.snapshot.addEvents(userEvents(41))
  lone.run(1_000)
  const { clocks, alive } = lone.restart()
  assert.deepEqual(clocks, { member: 0, event: 41, query: 0 })
  assert.deepEqual(addresses(alive), { foo: '127.0.0.1:5000' })
})

test('replaces a damaged file at the start', () => {
  const lone = new LoneSnapshot()
  lone.disk.write(
    PATH,
    utf8('alive: foo 127.0.0.1:5000\nclock: 12x\nalive: nowhere\n\0\0\0\0\nquery-clock: 7\nali'),
  )
  const { clocks, alive } = lone.restart()
  assert.deepEqual(clocks, { member: 0, event: 0, query: 7 })
  assert.equal(alive.size, 1)
  assert.equal(lone.counters.get('folkmoot.snapshot.damaged-lines'), 4)
  lone.run(1_000)
  assert.equal(lone.text, 'alive: foo 127.0.0.1:5000\nclock: 0\nevent-clock: 0\nquery-clock: 7\n')
})

test('skips unknown lines and impossible times', () => {
  const lone = new LoneSnapshot()
  lone.disk.write(
    PATH,
    utf8(
      'coordinate: {"Vec":[]}\n# a remark\n#\n\nclock: 5\nclock: 18446744073709551615\nclock: 9007199254740993\n',
    ),
  )
  assert.deepEqual(lone.restart().clocks, { member: 5, event: 0, query: 0 })
})

test('writes everything once a full disk has room again', () => {
  const lone = new LoneSnapshot()
  lone.restart()
  lone.snapshot.addEvents(memberEvents([EVENT.memberJoin, 'foo', 1]))
  lone.run(1_000)
  lone.disk.capacity = lone.text.length + 10
  for (let time = 1; time <= 100; time++) {
    lone.snapshot.addEvents(userEvents(time))
    lone.snapshot.addEvents(memberEvents([EVENT.memberJoin, `m${time}`, time]))
    lone.run(100)
  }
  assert.equal(lone.errors[0].code, 'ENOSPC')
  assert.ok(lone.errors.length <= 2, `told ${lone.errors.length} times in 10 s`)
  lone.disk.capacity = Number.POSITIVE_INFINITY
  lone.run(60_000)
  const { clocks, alive } = lone.restart()
  assert.equal(clocks.event, 100)
  assert.equal(alive.size, 101)
})

test('appends everything when the file cannot be replaced', () => {
  const lone = new LoneSnapshot()
  lone.restart()
  lone.snapshot.addEvents(memberEvents([EVENT.memberJoin, 'foo', 1], [EVENT.memberJoin, 'bar', 2]))
  lone.run(1_000)
  lone.disk.mode = 'read-only'
  lone.snapshot.addEvents(memberEvents([EVENT.memberLeave, 'bar', 2]))
  lone.snapshot.addEvents(userEvents(7))
  lone.run(1_000)
  lone.disk.mode = 'no-new-files'
  lone.run(60_000)
  lone.snapshot.addEvents(userEvents(8))
  lone.run(1_000)
  const { clocks, alive } = lone.restart()
  assert.equal(clocks.event, 8)
  assert.deepEqual(addresses(alive), { foo: '127.0.0.1:5000' })
})

for (const seed of [1, 2, 3, 4, 5])
  test(`keeps the order of its lines when a compaction fails on a slow disk: seed ${seed}`, () => {
    const [lone, random] = [new LoneSnapshot(seed), new SeededRandom(seed)]
    // A few more lines make the file long enough for a compaction.
    lone.disk.write(PATH, utf8('# a remark\n'.repeat(11_910)))
    lone.restart()
    lone.disk.mode = 'no-new-files'
    // Each member leaves when the next one joins, so a line that is out of order brings one back.
    for (let n = 1; n <= 40; n++) {
      lone.disk.delay = 100 + random.below(400)
      lone.snapshot.addEvents(
        memberEvents([EVENT.memberLeave, `m${n - 1}`, 1], [EVENT.memberJoin, `m${n}`, 1]),
      )
      lone.run(20 + random.below(60))
    }
    lone.run(5_000)
    assert.equal(lone.errors.length, 1)
    assert.deepEqual(addresses(lone.restart().alive), { m40: '127.0.0.1:5000' })
  })

test('loses no member while the disk is stuck', () => {
  const lone = new LoneSnapshot()
  lone.restart()
  lone.disk.delay = 1e9
  lone.snapshot.addEvents(userEvents(1))
  for (let i = 0; i < 20_000; i++) {
    lone.snapshot.addEvents(memberEvents([EVENT.memberJoin, `${'n'.repeat(100)}${i}`, 1]))
  }
  assert.ok(lone.counters.get('folkmoot.snapshot.overrun') > 0)
  lone.disk.delay = 0
  lone.run(2e9)
  assert.equal(lone.restart().alive.size, 20_000)
})

test('calls back after a sync, even if the disk refuses', () => {
  const lone = new LoneSnapshot()
  lone.restart()
  let synced = 0
  lone.snapshot.addEvents(userEvents(3))
  lone.snapshot.sync(() => {
    synced += 1
    lone.disk.losePower('gone')
    assert.match(lone.text, /event-clock: 3\n/)
  })
  lone.run(1_000)
  assert.equal(synced, 1)
  lone.disk.mode = 'read-only'
  lone.snapshot.addEvents(userEvents(4))
  lone.snapshot.sync(() => {
    synced += 1
  })
  lone.run(1_000)
  assert.equal(synced, 2)
})

test('never forgets a delivered event in a crash', () => {
  const step = fc.oneof(
    fc.record({ do: fc.constant('event' as const), by: fc.integer({ min: 1, max: 3 }) }),
    fc.record({ do: fc.constant('run' as const), by: fc.integer({ min: 0, max: 8 }) }),
    fc.record({ do: fc.constant('crash' as const), by: fc.constant(0) }),
  )
  fc.assert(
    fc.property(fc.nat(), fc.array(step, { maxLength: 60 }), (seed, steps) => {
      const lone = new LoneSnapshot(seed)
      lone.restart()
      let time = 0
      let letThrough = 0
      let waiting: { line: number; time: number }[] = []
      const look = () => {
        for (const one of waiting) if (one.line <= lone.written) letThrough = Math.max(letThrough, one.time)
        waiting = waiting.filter(({ line }) => line > lone.written)
      }
      for (const { do: what, by } of steps) {
        if (what === 'event') {
          time += by
          waiting.push({ line: lone.snapshot.addEvents(userEvents(time)), time })
        } else if (what === 'run') lone.run(by)
        look()
        if (what !== 'crash') continue
        const { event } = lone.restart().clocks
        assert.ok(event >= letThrough, `let through ${letThrough}, remembered ${event}`)
        waiting = []
        lone.written = 0
        time = Math.max(time, event)
      }
    }),
    { numRuns: 300 },
  )
})
