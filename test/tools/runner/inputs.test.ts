import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import { test } from 'node:test'
import { checkout } from '../../support/checkout.ts'
import { Inputs } from './inputs.ts'
import { UNNAMED_INPUTS } from './unnamed-inputs.ts'

const TEST = 'test/links/one.test.ts'
const OTHER_TEST = 'test/links/other.test.ts'
const SHARED = 'test/support/shared.ts'
const TREE = {
  [OTHER_TEST]: '',
  [SHARED]: '',
  'test/support/program.ts': "import {\n  value,\n} from './shared.ts'",
  'test/support/seeds.json': '',
  'test/tools/runner/run.ts': "import './batch.ts'\nimport './previous-release.ts'",
  'test/tools/runner/batch.ts': '',
  'test/tools/runner/previous-release.ts': '',
  'docs/examples/server.mjs': '',
}

function inputsWith(files: Record<string, string>): Inputs {
  const tree: Record<string, string> = { ...TREE, ...files }
  return new Inputs(Object.keys(tree), (file) => tree[file])
}

for (const file of [
  ...['src/index.ts', 'workers/gossip.ts', 'tsdown.config.ts', '.ci/run', 'test/tools/runner/batch.ts'],
  ...['package-lock.json', 'test/tools/packages/package-lock.json', 'test/support/go/main.go'],
])
  test(`every test depends on ${file}`, () => {
    const inputs = inputsWith({ [TEST]: '', [file]: '' })
    assert.ok(inputs.of([TEST]).includes(file))
    assert.ok(inputs.ofCompatibility().includes(file))
  })

for (const [code, file] of [
  ["import '../support/program.ts'", SHARED],
  ["export * from '../support/program.ts'", SHARED],
  ["export const PROGRAM = '../support/program.js'", SHARED],
  ["await import('../support/program.ts')", SHARED],
  ["fork(new URL('../support/program.js', import.meta.url))", SHARED],
  ["fork(join(import.meta.dirname, '..', 'support', 'program.js'))", SHARED],
  ["new Worker(modulePath('test/support/program.ts'))", SHARED],
  ["exec('node dist/test/support/program.js --flag')", SHARED],
  [`fork(\`\${folder}/program.js\`)`, SHARED],
  [`fork(\`../support/\${name}.js\`)`, SHARED],
  ["fork(name + '.js')", SHARED],
  ["read('seeds.json')", 'test/support/seeds.json'],
  ["read(join(checkout, 'docs', 'examples', name))", 'docs/examples/server.mjs'],
  ["fork('other.test.js')", OTHER_TEST],
  ['read(join(checkout, path))', OTHER_TEST],
  ['readdirSync(import.meta.dirname)', OTHER_TEST],
  ["run('git', ['clone', checkout])", OTHER_TEST],
  ["run('npm', ['test'], { cwd: checkout })", OTHER_TEST],
  ["run('node', ['dist/test/tools/runner/run.js'])", OTHER_TEST],
])
  test(`${code} makes a test depend on ${file}, also in a helper`, () => {
    assert.ok(
      !inputsWith({ [TEST]: `// ${code}` })
        .of([TEST])
        .includes(file),
    )
    assert.ok(
      inputsWith({ [TEST]: code })
        .of([TEST])
        .includes(file),
    )
    const indirect = inputsWith({ [TEST]: "import './helper.ts'", 'test/links/helper.ts': code })
    assert.ok(indirect.of([TEST]).includes(file))
  })

test("the previous release's tests depend on their list and on the fixtures, but on no current test", () => {
  const inputs = inputsWith({}).ofCompatibility()
  assert.ok(inputs.includes('test/tools/runner/previous-release.ts'))
  assert.ok(inputs.includes(SHARED))
  assert.ok(!inputs.includes(OTHER_TEST))
})

test('in this checkout, a change to one test repeats at most one file in twenty', () => {
  const files = ['test', 'bench', 'docs']
    .flatMap((folder) =>
      readdirSync(join(checkout, folder), { recursive: true }).map((file) => `${folder}/${file}`),
    )
    .filter((file) => /\.(ts|mjs|md)$/.test(file) && !file.includes('node_modules'))
  const tree = new Map(
    files.map((file) => [file.replaceAll(sep, '/'), readFileSync(join(checkout, file), 'utf8')]),
  )
  assert.deepEqual(
    [...UNNAMED_INPUTS.keys()].filter((file) => !tree.has(file)),
    [],
  )
  const inputs = new Inputs([...tree.keys(), OTHER_TEST], (file) => tree.get(file) ?? '')
  const tests = [...tree.keys()].filter((file) => file.endsWith('.test.ts'))
  const repeated = tests.filter((file) => inputs.of([file]).includes(OTHER_TEST))
  assert.ok(
    repeated.length <= tests.length / 20,
    `unnamed-inputs.ts lacks a helper of ${repeated.join(', ')}`,
  )
})
