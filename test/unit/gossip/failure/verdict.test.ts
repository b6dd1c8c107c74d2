/** The rules of fast failure detection as tables, compared with the code for every combination of inputs. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  maySuspect,
  type Observations,
  type Verdict,
  verdictOn,
} from '../../../../src/gossip/failure/verdict.ts'
import { rowsOf, textOf } from '../../../integration/docs/pages.ts'

type Key = keyof Observations
/** For some observations, the values that they may have. */
type Pattern = { readonly [Name in Key]?: readonly Observations[Name][] }

const YES = [true]
const NO = [false]
const BOTH = [false, true]

/** The inputs of both functions. The times lie on both sides of each limit. */
const SHARED: Pattern = {
  connection: ['closed', 'none', 'open'],
  failingForMs: [749, 750, 1_999, 2_000, 2_999, 3_000, 4_000],
  graceMs: [0, 4_000],
  isRefused: BOTH,
  witness: ['watcher', 'member', 'none'],
  watching: ['settled', 'new', 'none'],
  isLeaving: BOTH,
  memberCount: [2, 3, 4],
  isLastMember: BOTH,
  isMassFailure: BOTH,
  isRestartPending: BOTH,
}

/** Calls `visit` with every combination of the values. */
function eachCombination(values: Pattern, visit: (seen: Observations) => void): void {
  const entries = Object.entries(values)
  const seen: Record<string, unknown> = {}
  const fill = (index: number): void => {
    if (index === entries.length) return visit(seen as unknown as Observations)
    const [key, choices] = entries[index]
    for (const choice of choices) {
      seen[key] = choice
      fill(index + 1)
    }
  }
  fill(0)
}

/** A test for whether observations match one of the patterns. */
function anyOf(...patterns: Pattern[]): (seen: Observations) => boolean {
  const all = patterns.map((pattern) => Object.entries(pattern) as [Key, unknown[]][])
  return (seen) => all.some((entries) => entries.every(([key, values]) => values.includes(seen[key])))
}

const isExempt = anyOf({ connection: ['open'] }, { isLeaving: YES }, { isNameContested: YES })
const isAgreed = anyOf({ witness: ['watcher', 'member'] }, { memberCount: [2, 3] }, { isLastMember: YES })
const REFUSES = { connection: ['none'], isRefused: YES, isRestartPending: NO } as const

/** The table in `docs/internals/membership.md`: what was observed, and for how long the checks must fail. */
const DEATHS: readonly [Verdict, (seen: Observations) => boolean, number][] = [
  ['disconnected', anyOf({ connection: ['closed'], witness: ['watcher'] }), 0],
  ['disconnected', anyOf({ connection: ['closed'], isRefused: YES, memberCount: [2] }), 750],
  ['disconnected', anyOf({ connection: ['closed'], isRefused: YES }), 2_000],
  [
    'refused',
    anyOf({ ...REFUSES, watching: ['settled', 'new'], isMassFailure: YES, isFolkmoot: YES }),
    2_000,
  ],
  [
    'refused',
    anyOf({ ...REFUSES, watching: ['new'], isMassFailure: YES }, { ...REFUSES, watching: ['settled'] }),
    3_000,
  ],
]

function expectedVerdict(seen: Observations): Verdict {
  if (isExempt(seen)) return 'exempt'
  const absentForMs = seen.connection === 'closed' ? seen.closedForMs : seen.failingForMs
  if (absentForMs < seen.graceMs || !isAgreed(seen)) return 'undecided'
  return DEATHS.find(([, matches, ms]) => seen.failingForMs >= ms && matches(seen))?.[0] ?? 'undecided'
}

test('declares a member dead exactly in the cases of the table', () => {
  const verdicts = new Set<Verdict>()
  eachCombination({ ...SHARED, closedForMs: [0, 4_000], isFolkmoot: BOTH, isNameContested: BOTH }, (seen) => {
    const [actual, expected] = [verdictOn(seen), expectedVerdict(seen)]
    if (actual !== expected) assert.fail(`${actual}, not ${expected}: ${JSON.stringify(seen)}`)
    verdicts.add(actual)
  })
  assert.equal(verdicts.size, 4)
})

test('has the rows of this table in the reference', () => {
  const documented = rowsOf(textOf('docs/internals/membership.md'))
    .filter(([connection]) => connection === 'Closed' || connection === 'None')
    .map(([connection, , , , after]) => [
      connection === 'Closed' ? 'disconnected' : 'refused',
      after === 'One check' ? 0 : 1_000 * Number.parseFloat(after),
    ])
  assert.deepEqual(
    documented,
    DEATHS.map(([verdict, , ms]) => [verdict, ms]),
  )
})

const isSupported = anyOf(
  { connection: ['closed'] },
  { isNetworkUp: YES },
  { witness: ['watcher', 'member'] },
  { isLastMember: YES },
  { isProbed: YES, memberCount: [2] },
)
const hasReason = anyOf(
  { connection: ['closed'] },
  { connection: ['none'], isProbed: YES },
  { connection: ['none'], isRestartPending: NO, watching: ['settled', 'new'] },
  { connection: ['none'], isRestartPending: NO, isMassFailure: YES },
  { connection: ['open'], isProbed: YES, isRefused: NO },
  { connection: ['open'], isProbed: YES, failingForMs: [2_000, 2_999, 3_000, 4_000] },
)

test('suspects a member exactly if there is a reason, and the fault is not likely to be local', () => {
  const answers = new Set<boolean>()
  eachCombination({ ...SHARED, isProbed: BOTH, isNetworkUp: BOTH }, (seen) => {
    const isSpared = seen.isLeaving || seen.failingForMs < seen.graceMs
    const expected = !isSpared && isSupported(seen) && hasReason(seen)
    if (maySuspect(seen) !== expected) assert.fail(`not ${expected}: ${JSON.stringify(seen)}`)
    answers.add(expected)
  })
  assert.equal(answers.size, 2)
})
