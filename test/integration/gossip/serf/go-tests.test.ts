/**
 * `go-tests.json` lists all tests of Serf and of its agent. Each has the file and the title of a
 * test here, or the reason why there is none.
 */
import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

type Counterpart = { file: string; title: string } | { reason: string }

const folder = join(import.meta.dirname, '..', '..', '..', '..', '..', 'test')
const groups: Record<string, Record<string, Counterpart>> = JSON.parse(
  readFileSync(join(folder, 'integration/gossip/serf/go-tests.json'), 'utf8'),
)
/**
 * The number of tests in the packages `serf` and `coordinate`, and in `cmd/serf/command`
 * with its agent.
 */
const COUNTS = { serf: 135, agent: 104 }

for (const [group, count] of Object.entries(COUNTS)) {
  test(`lists all ${count} Go tests of the ${group}`, () => {
    assert.equal(Object.keys(groups[group] ?? {}).length, count)
  })
}

/** The titles in a file as they stand in the source, including the placeholders of templates. */
function titlesIn(text: string): string[] {
  return [...text.matchAll(/\b(?:test|it)\(\s*(['"`])((?:\\.|(?!\1)[^\\])*)\1/g)].map(([, , title]) => title)
}

/**
 * Whether the file has a test with this title. If the title begins with a placeholder, the Go test
 * must be among its cases.
 */
function isThere(name: string, file: string, title: string): boolean {
  const path = join(folder, file)
  if (!existsSync(path)) return false
  const text = readFileSync(path, 'utf8')
  if (!titlesIn(text).includes(title)) return false
  return !title.startsWith('${') || new RegExp(`\\[\\s*'${name}'`).test(text)
}

test('lists an existing test or a reason for each Go test', () => {
  const wrong = Object.values(groups)
    .flatMap((group) => Object.entries(group))
    .filter(([name, entry]) =>
      'reason' in entry ? entry.reason.length < 20 : !isThere(name, entry.file, entry.title),
    )
  assert.deepEqual(wrong, [])
})
