/**
 * The programs in the READMEs of the first release and of those since 0.5.0, read from the history of the
 * repository. They still run with their expected output.
 */
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { programFolder } from '../support/local.ts'
import { RELEASES, withoutReleased } from '../support/released.ts'

const root = join(import.meta.dirname, '..', '..', '..')

/** A text that occurs in only one program, and the output of that program. */
const PRINTED: [word: string, output: RegExp][] = [
  ['encryptionKeys', /\[ 'one', 'two' \]/],
  ["tags: { role: 'web' }", /role: 'web'[\s\S]*b\n/],
  ["userEvent('deploy'", /deploy 1\.2\.3 1/],
  ['admit:', /guest is refused: its tag team is none of red, blue\nfriend alive /],
  ["'member-reap', 'lagged'", /\[ 'watcher' \]/],
  ["action: 'tag'", /watched for 10 s/],
  ['nearest(', /ms, once both/],
  ['new MemoryNetwork', /\[ '10.0.0.1', '10.0.0.2' \]/],
  ['simulate(', /the two let go after \d+\.\d s, the three own all/],
  ['typed(cluster', /1\.2\.3 \[\]\n\[ \{ from: 'typist', value: 30 \} \] \{ role: 'db' \}/],
  ["query('uptime'", /s\n.*s\nanswered \[\]/],
]

function programsOf(commit: string, block: RegExp): string[] {
  if (withoutReleased) return []
  const readme = execFileSync('git', ['show', `${commit}:README.md`], { cwd: root, encoding: 'utf8' })
  return [...readme.matchAll(block)].map(([, program]) => program)
}

const [first, ...programs] = programsOf(RELEASES['0.1.0'], /```js run\n(.*?)```/gs)

/** Runs a program with the compiled sources. A signal ends it once it has printed `until`. */
async function outputOf(program: string, args: string[] = [], until?: RegExp): Promise<string> {
  const folder = programFolder()
  writeFileSync(join(folder, 'program.mjs'), program)
  const child = spawn(process.execPath, [join(folder, 'program.mjs'), ...args], {
    env: { ...process.env, TMPDIR: folder },
  })
  let output = ''
  let isEnding = false
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text
      if (isEnding || until?.test(output) !== true) return
      isEnding = true
      child.kill('SIGTERM')
    })
  const [status] = await once(child, 'close')
  assert.equal(status, 0, output)
  return output
}

describe('programs of the first release', { concurrency: 2, skip: withoutReleased }, () => {
  test('runs the first program until a signal', async () => {
    assert.match(await outputOf(first, ['one'], /\[ 'one' \]/), /^one is at 127\.0\.0\.1:\d+/)
  })

  for (const [word, printed] of PRINTED)
    test(`runs the program with ${word}`, async () => {
      const [program, ...others] = programs.filter((text) => text.includes(word))
      assert.ok(program !== undefined && others.length === 0, 'one program has this word')
      assert.match(await outputOf(program), printed)
    })
})

for (const [release, lastLine] of [
  ['0.5.0', /joined one/],
  ['0.6.0', /joined one/],
  ['0.7.0', /joined one/],
  ['0.8.0', /one greets Ada/],
  ['1.0.0', /one greets Ada/],
  ['1.1.0', /one greets Ada/],
  ['1.2.0', /one greets Ada/],
] as const)
  test(`runs the program of ${release} until a signal`, { skip: withoutReleased }, async () => {
    const [program] = programsOf(RELEASES[release], /```js\n(.*?)```/gs)
    assert.match(await outputOf(program, ['one'], lastLine), /^one is listening on 127\.0\.0\.1:\d+/)
  })
