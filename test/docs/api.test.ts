/** The pages of `docs/api/`. `examples.test.ts` checks the types of their examples. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cluster } from 'folkmoot'
import { apiPages } from './api-pages.ts'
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

test('has an entry for each method and getter of a cluster, and links to it from the overview', () => {
  const prototypes = [Cluster.prototype, Object.getPrototypeOf(Cluster.prototype)]
  const names = prototypes
    .flatMap((one) => Object.getOwnPropertyNames(one))
    .filter((name) => name !== 'constructor')
  const overview = textOf('docs/reference/cluster.md')
  const hasEntry = (name: string) => new RegExp(`^### cluster\\.${name}(\\(\\))?$`, 'm').test(clusterPage)
  const isLinked = (name: string) => overview.includes(`(../api/cluster.md#cluster${name.toLowerCase()})`)
  assert.ok(names.length > 30, 'the class is read')
  assert.deepEqual(
    names.filter((name) => !hasEntry(name) || !isLinked(name)),
    [],
  )
})

test('has an example for each everyday call', () => {
  const [, table] = textOf('docs/reference/cluster.md').split(/^\| To \|.*$|^\| To learn/m)
  const calls = [...table.matchAll(/^\| [^|]+ \|([^|]+)\|/gm)].flatMap(([, cell]) =>
    [...cell.matchAll(/`([\w.]+)\(/g)].map(([, name]) => name),
  )
  const entries = clusterPage.split(/^#+ /m)
  const entryOf = (call: string) =>
    entries.find((entry) => entry.replace(/^cluster\./, '').startsWith(`${call}()`))
  assert.ok(calls.length > 12, 'the table is read')
  assert.deepEqual(
    calls.filter((call) => !entryOf(call)?.includes('```ts fragment')),
    [],
  )
})
