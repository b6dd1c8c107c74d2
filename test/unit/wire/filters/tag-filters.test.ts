/** Patterns of tag filters: they match as in RE2, and their cost is limited. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RE2JS } from 're2js'
import { estimate, LOCAL_PATTERN_LIMITS, Patterns } from '../../../../src/wire/filters/tag-filters.ts'

test('matches patterns as RE2 does', () => {
  const patterns = new Patterns()
  const cases: [pattern: string, text: string, isIn: boolean][] = [
    ['^web', 'webserver', true],
    ['server', 'webserver', true],
    ['', '', true],
    ['.*', '', true],
    ['(?i)WEB', 'webserver', true],
    ['(?s)a.b', 'a\nb', true],
    ['a.b', 'a\nb', false],
    ['b$', 'b\n', false],
    ['\\Qa.b\\E', 'a.b', true],
    ['[[:alpha:]]+', '42', false],
    ['\\p{Greek}', 'λ', true],
    ['(?P<name>a)b', 'ab', true],
    ['\\d{1,3}(\\.\\d{1,3}){3}', '10.0.0.1', true],
    ['^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$', '6d5d5a1e-3c1c-4c8f-9f3e-1d2c3b4a5f60', true],
    ['(?=web)', 'web', false],
    ['(?<!x)web', 'web', false],
    ['(a)\\1', 'aa', false],
    ['a{1001}', 'a'.repeat(1_001), false],
    ['[', '[', false],
  ]
  for (const [pattern, text, isIn] of cases) assert.equal(patterns.isIn(pattern, text), isIn, pattern)
  assert.deepEqual([patterns.isValid('(?=web)'), patterns.isValid('^web')], [false, true])
})

/**
 * Patterns that take a backtracking engine for ever, and some that become large when they
 * are compiled.
 */
const HOSTILE = [
  '(a*)*$',
  '(a+)+$',
  '((a|a)*)*c',
  '(a?){250}a{250}',
  '(a?){1000}'.repeat(200),
  '(x+x+){500}y',
  '[\\pL]{1000}',
  '((a{100}){100}){100}',
  '(((((a{30}){30}){30}){30}){30}){30}',
  '(.*a){20}b',
  '(.*){10,}',
  'a?'.repeat(255),
  '(.*)'.repeat(120),
  '\\pL'.repeat(170),
  '('.repeat(500),
  ')'.repeat(500),
  '(?:'.repeat(120) + ')*'.repeat(60),
  '['.repeat(500),
  'x'.repeat(100_000),
  '\\'.repeat(511),
  '{1000}{1000}',
  'a?'.repeat(170) + 'a'.repeat(1_000),
  '(a|aa)'.repeat(330),
  'ab|ba|'.repeat(100),
  `${'a'.repeat(2_000)}b`,
  `(?i)${'a'.repeat(1_000)}b`,
  `(?i)${'k'.repeat(2_000)}b`,
  'a{99999999999}',
]

/** A pattern without bounds exceeds this time by far. */
const MAX_PATTERN_MS = 200
/** A slow machine gets a multiple of the time that RE2 alone needs there for this pattern. */
const REFERENCE = { pattern: `(?i)${'a'.repeat(1_000)}b`, multiple: 3 }

test('compiles and searches any pattern in a short time', () => {
  const texts = ['a'.repeat(500), 'x'.repeat(500), 'ab'.repeat(250), '']
  const referenceMs = processorTime(() => RE2JS.compile(REFERENCE.pattern).test(texts[0]))
  const limitMs = Math.max(MAX_PATTERN_MS, REFERENCE.multiple * referenceMs)
  for (const pattern of HOSTILE) {
    for (const text of texts) {
      const taken = processorTime(() => new Patterns().isIn(pattern, text))
      assert.ok(taken < limitMs, `${pattern.slice(0, 40)}: ${taken} ms of ${limitMs}`)
    }
  }
})

/** Milliseconds of processor time of this process. */
function processorTime(run: () => void): number {
  const before = process.cpuUsage()
  run()
  return process.cpuUsage(before).user / 1_000
}

test('keeps 64 compiled patterns', () => {
  const patterns = new Patterns()
  for (let i = 0; i < 10_000; i++) {
    patterns.isIn(`^tag ${i}$`, 'x')
    patterns.isIn('^web', 'web')
  }
  assert.equal(patterns.kept, 64)
})

test('estimates the size of a pattern', () => {
  const cases: [pattern: string, steps: number][] = [
    ['', 0],
    ['abc', 3],
    ['a{10}', 10],
    ['(ab){10}', 40],
    ['((ab){10}){10}', 420],
    ['a{2,5}', 5],
    ['a{2,}', 3],
    ['[^]a-z]{4}', 4],
    ['[[:alpha:])]{4}', 4],
    ['\\pL{2}', 32],
    ['\\p{Greek}{2}', 32],
    ['\\x{263a}{3}', 3],
    ['a{', 2],
    ['a{x}', 4],
    ['\\{3}', 3],
  ]
  for (const [pattern, steps] of cases) assert.equal(estimate(pattern).steps, steps, pattern)
})

test('accepts a list of 100 names', () => {
  const patterns = new Patterns()
  const names = Array.from({ length: 100 }, (_, i) => `web-server-number-${i}`)
  const list = `^(${names.join('|')})$`
  assert.ok(list.length > 2_000, String(list.length))
  assert.ok(patterns.isIn(list, 'web-server-number-99'))
  assert.ok(!patterns.isIn(list, 'web-server-number-100'))
  assert.ok(patterns.isIn('x'.repeat(2_000), 'x'.repeat(2_000)))
  assert.ok(
    estimate('x'.repeat(2_000)).cost < estimate('x?'.repeat(200)).cost,
    'letters cost less than repetitions',
  )
})

test('limits patterns of the operator as RE2 does', () => {
  const strangers = new Patterns()
  const operator = new Patterns(LOCAL_PATTERN_LIMITS)
  for (const pattern of ['0{1,1000}', '(.*x){200}', 'x'.repeat(20_000)]) {
    assert.deepEqual(
      [strangers.isValid(pattern), operator.isValid(pattern)],
      [false, true],
      pattern.slice(0, 40),
    )
  }
  for (const pattern of [
    '0{1,1001}',
    '(x{100}){100}',
    '('.repeat(1_001) + ')'.repeat(1_001),
    'x{1000}'.repeat(200),
  ]) {
    assert.ok(!operator.isValid(pattern), pattern.slice(0, 40))
  }
})
