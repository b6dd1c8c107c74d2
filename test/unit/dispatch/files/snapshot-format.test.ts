/** The lines of a snapshot: files of Serf, and damaged files. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  aliveLine,
  failedLines,
  goneLine,
  SnapshotContent,
} from '../../../../src/dispatch/files/snapshot-format.ts'
import { fromLatin } from '../../../../src/util/bytes.ts'
import fc from '../../../support/fast-check.ts'
import { utf8 } from '../../../support/text.ts'
import { serfVectors } from '../../../support/vectors.ts'

function vector(name: string): string {
  const { text } = serfVectors.find((one) => one.name === name)?.decoded ?? {}
  if (typeof text !== 'string') throw new Error(`no vector ${name}`)
  return text
}

function plain({ alive, failed, clocks }: SnapshotContent) {
  return { alive: Object.fromEntries(alive), failed: Object.fromEntries(failed), clocks: { ...clocks } }
}

test('reads the snapshot of a running agent', () => {
  const { content, damaged } = SnapshotContent.read(utf8(vector('snapshot-running')), 'forget')
  assert.equal(damaged, 0)
  const lines = vector('snapshot-running').split('\n')
  const last = (prefix: string) =>
    Number(lines.findLast((line) => line.startsWith(prefix))?.slice(prefix.length))
  const { alive, clocks } = plain(content)
  assert.deepEqual(clocks, {
    member: last('clock: '),
    event: last('event-clock: '),
    query: last('query-clock: '),
  })
  assert.equal(alive.alpha, '127.0.1.1:7946')
})

test('reads the snapshot of an agent that has left', () => {
  const file = utf8(vector('snapshot-after-leave'))
  const forgotten = plain(SnapshotContent.read(file, 'forget').content)
  assert.deepEqual(forgotten.alive, {})
  assert.equal(forgotten.clocks.event, 0)
  const kept = plain(SnapshotContent.read(file, 'keep').content)
  assert.equal(kept.alive.alpha, '127.0.1.1:7946')
  assert.ok(kept.clocks.event >= 70_001)
})

test('writes the same bytes as a compacting agent', () => {
  const text = vector('snapshot-compacted')
  assert.equal(SnapshotContent.read(utf8(text), 'forget').content.lines(), text)
})

const name = fc.oneof(
  fc
    .string({ minLength: 1, maxLength: 12, unit: 'binary' })
    .map((text) => Buffer.from(text).toString('latin1')),
  fc.constantFrom('a', 'b', 'c d', 'x\nclock: 9', '%0A', '1:2'),
)
const address = fc.constantFrom('10.0.0.1:7946', '[fd00::1]:80', '127.0.0.9:1')
const line = fc.oneof(
  fc.tuple(name, address).map(([who, where]) => aliveLine(who, where)),
  fc.tuple(name, address).map(([who, where]) => failedLines(who, where)),
  name.map(goneLine),
  fc.nat().map((time) => `clock: ${time}\n`),
  fc.nat().map((time) => `event-clock: ${time}\n`),
  fc.nat().map((time) => `query-clock: ${time}\n`),
)

test('reads any content that it has written', () => {
  fc.assert(
    fc.property(fc.array(line, { maxLength: 30 }), (lines) => {
      const { content, damaged } = SnapshotContent.read(fromLatin(lines.join('')), 'forget')
      assert.equal(damaged, 0)
      assert.deepEqual(
        plain(SnapshotContent.read(fromLatin(content.lines()), 'forget').content),
        plain(content),
      )
    }),
  )
})

/** A damaged file, and its lines that are whole. */
const damagedFile = fc
  .tuple(
    fc.array(line, { minLength: 1, maxLength: 20 }),
    fc.nat(),
    fc.nat(),
    fc.constantFrom('cut', 'zeroed'),
  )
  .map(([parts, a, b, how]) => {
    const lines = parts.join('').split('\n').slice(0, -1)
    const text = `${lines.join('\n')}\n`
    const from = a % (text.length + 1)
    const to = how === 'cut' ? text.length : Math.min(text.length, from + (b % 64))
    const file = fromLatin(text)
    const damaged = how === 'cut' ? file.slice(0, from) : file.fill(0, from, to)
    // A line is whole if neither the line nor the line feeds around it are damaged.
    let at = 0
    const whole = lines.filter((one) => {
      const start = at
      at += one.length + 1
      return at <= from || (how === 'zeroed' && (to === from || start > to || (start === to && from === to)))
    })
    return { damaged, whole }
  })

test('loses only the damaged lines of a file', () => {
  fc.assert(
    fc.property(damagedFile, ({ damaged, whole }) => {
      const expected = new SnapshotContent('forget')
      for (const one of whole) expected.apply(one)
      const { content } = SnapshotContent.read(damaged, 'forget')
      assert.deepEqual(plain(content), plain(expected))
    }),
    { numRuns: 2_000 },
  )
})

test('reads any bytes without throwing', () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 400 }), (bytes) => {
      SnapshotContent.read(bytes, 'forget')
    }),
  )
})
