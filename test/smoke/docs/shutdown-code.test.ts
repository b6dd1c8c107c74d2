/** The option `server` closes a server, so the manual has no code for that which users would copy. */
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { extname, join } from 'node:path'
import { test } from 'node:test'
import { blocksOf, pages, root, textOf } from '../../integration/docs/pages.ts'

const WORKAROUNDS =
  /keepAliveTimeout|close(All|Idle)Connections|Server\.prototype\.close|'connection', 'close'/

const examples = readdirSync(join(root, 'docs', 'examples'), { recursive: true, encoding: 'utf8' })
  .filter((file) => extname(file) !== '')
  .map((file) => `docs/examples/${file}`)
const manual = pages.filter((page) => /^(README|docs\/(guide|reference|api)\/)/.test(page))

test('teaches no workaround for closing a server', () => {
  assert.ok(manual.length > 30 && examples.length > 10, 'the files are read')
  assert.deepEqual(
    [...manual, ...examples].filter((file) => WORKAROUNDS.test(textOf(file))),
    [],
  )
})

test('passes each HTTP server to handleSignals()', () => {
  const programs = [
    ...manual.flatMap(blocksOf).map(({ page, line, code }) => ({ name: `${page}:${line}`, code })),
    ...examples.map((name) => ({ name, code: textOf(name) })),
  ].filter(
    ({ code }) => /\.listen\(|new Server\(\d/.test(code) && /^ *(const .*)?handleSignals\(/m.test(code),
  )
  assert.ok(programs.length > 10, 'the programs are read')
  assert.deepEqual(
    programs
      .filter(({ code }) => !code.includes("import { createServer } from 'node:net'"))
      .filter(({ code }) => !/handleSignals\(\w+, \{[^)]*\bserver\b/.test(code))
      .map(({ name }) => name),
    [],
  )
})
