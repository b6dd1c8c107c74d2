/** The pages of `docs/api/`. `examples.test.ts` checks the types of their examples. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cluster } from 'folkmoot'
import { earlierReleases, internalNames, undescribedEvents } from './api/checks.ts'
import { apiPages } from './api/pages.ts'
import { pages, textOf } from './pages.ts'

const generated = apiPages()
const clusterPage = generated.get('docs/api/cluster.md') ?? ''

test('has pages that match the doc comments', () => {
  const stored = pages.filter((page) => page.startsWith('docs/api/'))
  assert.deepEqual(stored, [...generated.keys()].sort(), 'run `npm run docs`')
  assert.deepEqual(
    stored.filter((page) => textOf(page) !== generated.get(page)),
    [],
    'run `npm run docs`',
  )
})

test('has an entry for each method and getter of a cluster', () => {
  const prototypes = [Cluster.prototype, Object.getPrototypeOf(Cluster.prototype)]
  const names = prototypes
    .flatMap((one) => Object.getOwnPropertyNames(one))
    .filter((name) => name !== 'constructor')
  const hasEntry = (name: string) => new RegExp(`^### cluster\\.${name}(\\(\\))?$`, 'm').test(clusterPage)
  assert.ok(names.length > 30, 'the class is read')
  assert.deepEqual(
    names.filter((name) => !hasEntry(name)),
    [],
  )
})

test('has an example for each everyday call', () => {
  const calls = [
    ...[
      'Cluster.create',
      'waitForJoin',
      'setReady',
      'warmUp',
      'members',
      'owner',
      'pick',
      'probe',
      'metrics',
    ],
    ...[
      'objects',
      'get',
      'watch',
      'subscribe',
      'request',
      'requestOwner',
      'requestAny',
      'publish',
      'userEvent',
    ],
    ...['handleSignals', 'drain', 'shutdown'],
  ]
  const entries = (clusterPage + textOf('docs/api/objects.md')).split(/^#+ /m)
  const entryOf = (call: string) =>
    entries.find((entry) => entry.replace(/^(cluster|Objects)\./, '').startsWith(`${call}()`))
  assert.deepEqual(
    calls.filter((call) => !entryOf(call)?.includes('```ts fragment')),
    [],
  )
})

test('rejects a constant, a private field and an undeclared type in a signature', () => {
  const signature =
    "lead<Value>(work: (term: Shown) => Value, limit = LIMIT_MS, name = this.#name): Term | 'UDP'"
  assert.deepEqual(
    internalNames(
      `## lead()\n\n\`\`\`ts signature\n${signature}\n\`\`\`\n\n- \`cluster: Owner\``,
      new Set(['Term']),
    ),
    ['Shown', 'LIMIT_MS', '#name', 'Owner'].map(
      (name) => `the internal name ${name} appears under "## lead()"`,
    ),
  )
})

test('rejects an event without a description', () => {
  const page = "- `'member-join': [MemberEvent]`\n- `fatal: [Error]`: The member has shut down."
  assert.deepEqual(undescribedEvents(page), ['the event member-join has no doc comment'])
})

test('rejects a remark on an earlier release', () => {
  assert.equal(earlierReleases('It is 0 for Folkmoot 0.4. Serf 0.9 waits for 0.5 s.').length, 1)
})
