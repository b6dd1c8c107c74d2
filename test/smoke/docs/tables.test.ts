/** The tables of the reference pages, compared with the sources. */
import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { NEWER_CODE, STALE_CODE, UNCONFIRMED_CODE } from '../../../src/objects/errors.ts'
import { LAN, type Numbers, PROFILES } from '../../../src/options/defaults.ts'
import { validateOptions } from '../../../src/options/options.ts'
import { METRIC_HELP } from '../../../src/util/metric-names.ts'
import { pages, root, rowsOf, textOf } from '../../integration/docs/pages.ts'

const shown = (value: number) => value.toLocaleString('en-US')

test('lists each option once, with the default that a member uses', () => {
  const rows = rowsOf(textOf('docs/api/options.md')).filter(([name]) => /^`\w+`$/.test(name))
  const names = rows.map(([name]) => name.slice(1, -1))
  const settings = Object.keys(validateOptions({}, 'h'))
    .filter((name) => name !== 'processId')
    .map((name) => name.replace(/^(bind|advertise)(Ip|Port)$/, '$1'))
  assert.deepEqual(
    [...names].sort(),
    [...new Set([...settings, 'profile', 'logger', 'seeds', 'discover'])].sort(),
  )
  const isNumber = (name: string): name is keyof Numbers => Object.hasOwn(LAN, name)
  for (const [cell, , value] of rows) {
    const name = cell.slice(1, -1)
    if (!isNumber(name)) continue
    assert.match(value, new RegExp(`^${shown(LAN[name])}( ms| bytes| %)?(;|$)`), name)
    for (const profile of ['wan', 'local'] as const) {
      const other: number = PROFILES[profile][name]
      assert.equal(
        value.includes(`${shown(other)} with the \`${profile}\` profile`),
        other !== LAN[name],
        `${name} in ${profile}`,
      )
    }
  }
})

test('lists exactly the errors that the sources create', () => {
  const folder = join(root, 'src', 'errors')
  const made = readdirSync(folder).flatMap((file) =>
    [...readFileSync(join(folder, file), 'utf8').matchAll(/super\(\s*'(ERR_[A-Z_]+)'/g)].map(
      ([, code]) => code,
    ),
  )
  made.push(NEWER_CODE, STALE_CODE, UNCONFIRMED_CODE)
  const documented = rowsOf(textOf('docs/api/errors.md') + textOf('docs/reference/errors.md')).flatMap(
    ([codes]) => [...codes.matchAll(/`(ERR_[A-Z_]+)`/g)].map(([, code]) => code),
  )
  assert.ok(made.length > 25, 'the sources are read')
  assert.deepEqual([...new Set(documented)].sort(), [...new Set(made)].sort())
  const named = pages.flatMap((page) => textOf(page).match(/\bERR_[A-Z_]+/g) ?? [])
  const ofNode = ['ERR_STREAM_PREMATURE_CLOSE']
  assert.deepEqual(
    named.filter((code) => !made.includes(code) && !ofNode.includes(code)),
    [],
  )
})

test('alerts only on metrics that exist', () => {
  const exported = Object.keys(METRIC_HELP).map((name) => name.replace(/\W/g, '_'))
  const [, section] = textOf('docs/reference/metrics.md').split('\n## ')
  const named = section.match(/\b(folkmoot|serf)_\w+/g) ?? []
  assert.equal(named.length, 17)
  assert.deepEqual(
    named.filter((name) => !exported.includes(name.replace(/_total$/, ''))),
    [],
  )
})

test('names only existing files in docs/CONTRIBUTING.md', () => {
  const text = textOf('docs/CONTRIBUTING.md')
  const files = [...text.matchAll(/`([\w./-]+(?:\/|\.ts|\.md|\.json))`/g)].map(([, file]) => file)
  assert.ok(files.length > 20, 'the page is read')
  const tests = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.test.ts'))
    .map((file) => file.replaceAll('\\', '/'))
  // Such a name is an argument of `npm test`.
  const selectsTests = (part: string) => part.endsWith('/') && tests.some((file) => file.includes(part))
  assert.deepEqual(
    files.filter(
      (file) => !existsSync(join(root, 'src', file)) && !existsSync(join(root, file)) && !selectsTests(file),
    ),
    [],
  )
})

test('draws only existing files in the paths of docs/development.md', () => {
  const files = [...textOf('docs/development.md').matchAll(/^([\w/-]+\.ts) {2}/gm)].map(([, file]) => file)
  assert.ok(files.length > 15, 'the drawings are read')
  assert.deepEqual(
    files.filter((file) => !existsSync(join(root, 'src', file)) && !existsSync(join(root, file))),
    [],
  )
})

test('names only existing files in docs/development.md', () => {
  const [, table] = textOf('docs/development.md').split('## The path of a crash')
  const files = [...table.matchAll(/`((?:\w[\w-]*\/)+(?:[\w-]+\.ts)?)`/g)].map(([, file]) => file)
  assert.ok(files.length > 30, 'the table is read')
  const folders = readdirSync(join(root, 'src'), { withFileTypes: true }).filter((one) => one.isDirectory())
  assert.deepEqual(
    folders.map(({ name }) => `${name}/`).filter((folder) => !files.includes(folder)),
    [],
    'folders of src/ that the page does not name',
  )
  assert.deepEqual(
    files.filter((file) => !existsSync(join(root, 'src', file)) && !existsSync(join(root, file))),
    [],
  )
})

test('names only existing files in docs/internals/mechanisms.md', () => {
  const files = [...textOf('docs/internals/mechanisms.md').matchAll(/`([\w/-]+\.ts)`/g)].map(
    ([, file]) => file,
  )
  assert.ok(files.length > 0, 'the tables are read')
  assert.deepEqual(
    files.filter((file) => !existsSync(join(root, 'src', file))),
    [],
  )
})
