import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { folderOf } from '../../support/local.ts'
import { changedPrograms, namesAny, UNNAMED } from './changed-programs.ts'

const block = (info: string, code: string) => `\`\`\`${info}\n${code}\n\`\`\`\n`
const RECIPE = block('js recipe', '// limiter.mjs\nlimit()')
const RELEASE = {
  'README.md': block('js', 'join()') + block('js fragment', 'leave()'),
  'docs/guide/recipes.md': RECIPE,
  'docs/examples/chat.mjs': "import './hand-over.mjs'",
  'docs/examples/hand-over.mjs': 'move()',
  'docs/examples/auction.html': '<p>',
}

function changedBy(t: TestContext, edits: Record<string, string>): string[] {
  const [previous, current] = [RELEASE, { ...RELEASE, ...edits }].map((files) => {
    const root = folderOf(t)
    for (const [file, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, file)), { recursive: true })
      writeFileSync(join(root, file), text)
    }
    return root
  })
  return [...changedPrograms(previous, current)].sort()
}

test('finds no change in a recipe that has moved to another page, or in a fragment', (t) => {
  const edits = { 'docs/guide/recipes.md': '', 'README.md': block('js', 'join()') + RECIPE }
  assert.deepEqual(changedBy(t, edits), [])
})

test('finds an edited recipe, program of a page, and page of an example', (t) => {
  assert.deepEqual(changedBy(t, { 'docs/guide/recipes.md': RECIPE.replace('limit()', '') }), ['limiter'])
  assert.deepEqual(changedBy(t, { 'README.md': '' }), [UNNAMED])
  assert.deepEqual(changedBy(t, { 'docs/examples/auction.html': '<div>' }), ['auction'])
})

test('counts a program as changed if it imports a changed one', (t) => {
  assert.deepEqual(changedBy(t, { 'docs/examples/hand-over.mjs': '' }), ['chat', 'hand-over'])
})

test('recognizes a program in a test by its name, its file name or its path', () => {
  const programs = new Set(['chat'])
  for (const code of ['start(t, "chat")', 'load("chat.mjs")', 'textOf("docs/examples/chat.mjs")'])
    assert.ok(namesAny(code, programs), code)
  for (const code of ['start(t, "chat-room")', 'test("the chat works")'])
    assert.ok(!namesAny(code, programs), code)
})
