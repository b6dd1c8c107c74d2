import assert from 'node:assert/strict'
import { test } from 'node:test'
import { changedTests } from './changed-tests.ts'

const page = (code: string): string => `\`\`\`js\n// app.mjs\n${code}\n\`\`\`\n`
const TEST = "import { start } from './start.ts'\n\ntest('a', () => {\n  start('app.mjs', 1)\n})\n"
const RELEASED = {
  'test/a.test.ts': TEST,
  'test/other.test.ts': "test('other', run)\n",
  'test/start.ts': "export const start = () => fork('./child.js')\n",
  'test/child.ts': 'listen(1)\n',
  'docs/guide.md': page('serve(1)'),
}

function changesAfter(edits: Record<string, string>, ignored: string[] = []) {
  const [released, current] = [RELEASED, { ...RELEASED, ...edits }].map(
    (tree) => new Map(Object.entries(tree)),
  )
  return Object.fromEntries(changedTests(released, current, ignored))
}

test('ignores moves, import paths, comments and added tests', () => {
  const edits = {
    'test/a.test.ts': '',
    'test/links/b.full.test.ts': `// Why.\n${TEST.replace('./', '../')}test('new', run)\n`,
    'docs/guide.md': '',
    'docs/recipes.md': page('serve(1)'),
  }
  assert.deepEqual(changesAfter(edits), {})
})

for (const [what, edits, cause, distance] of [
  ['a changed value', { 'test/a.test.ts': TEST.replace('1', '2') }, 'test/a.test.ts', 0],
  [
    'a line that was added to it',
    { 'test/a.test.ts': TEST.replace('1)', '1)\n  wait()') },
    'test/a.test.ts',
    0,
  ],
  ['its deletion', { 'test/a.test.ts': '' }, 'test/a.test.ts', 0],
  ['a changed example', { 'docs/guide.md': page('serve(2)') }, 'app.mjs', 0],
  ['a changed program of its fixture', { 'test/child.ts': 'listen(2)\n' }, 'test/child.ts', 2],
] as const)
  test(`selects a test for ${what}`, () => {
    assert.deepEqual(changesAfter(edits), { 'test/a.test.ts': { cause, distance } })
  })

test('does not look behind an ignored fixture', () => {
  assert.deepEqual(changesAfter({ 'test/child.ts': '' }, ['test/start']), {})
})
