/** The real runner in a small repository, in which bugs are planted after a green run. */
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { checkout } from '../../support/checkout.ts'
import { folderOf } from '../../support/local.ts'

/** The test writes its name to a journal, so that no report of the runner needs to be believed. */
const testOf = (name: string, value: string): string => `
  import assert from 'node:assert'
  import { execFileSync } from 'node:child_process'
  import { appendFileSync, readFileSync } from 'node:fs'
  import { test } from 'node:test'
  appendFileSync('journal', '${name} ')
  test('${name}', async () => assert.match(String(${value}), /right/))`

const FILES: Readonly<Record<string, string>> = {
  '.gitignore': 'dist\ncache\njournal\n',
  'package.json': '{ "type": "module" }',
  'src/product.ts': "export default 'right'",
  'docs/page.md': 'right',
  'test/shared.ts': "export default 'right'",
  'test/program.ts': "import value from './shared.ts'\nconsole.log(value)",
  'test/product.test.ts': testOf('product', "(await import('../src/product.ts')).default"),
  'test/page.test.ts': testOf('page', "readFileSync('docs/page.md')"),
  'test/program.test.ts': testOf('program', "execFileSync(process.execPath, ['dist/test/program.js'])"),
}
const ALL = ['page', 'product', 'program']
const GIT_SETTINGS = ['user.name=test', 'user.email=test@example.com', 'commit.gpgsign=false']

class Repository {
  readonly #root: string

  constructor(t: TestContext) {
    this.#root = folderOf(t)
    for (const path of ['test/tools/runner', 'test/support', 'src', '_virtual'])
      cpSync(join(checkout, 'dist', path), join(this.#root, 'dist', path), { recursive: true })
    this.#git('init')
    this.commit(FILES)
  }

  /** Writes the files and their compiled forms. */
  edit(files: Record<string, string>): void {
    for (const [file, text] of Object.entries(files)) {
      this.#write(file, text)
      if (file.endsWith('.ts')) this.#write(`dist/${file.slice(0, -3)}.js`, text.replaceAll('.ts', '.js'))
    }
  }

  commit(files: Record<string, string>): void {
    this.edit(files)
    this.#git('add', '.')
    this.#git('commit', '-m', 'change')
  }

  run(variables: NodeJS.ProcessEnv = {}, ...nodeFlags: string[]) {
    this.#write('journal', '')
    const args = ['dist/test/tools/runner/run.js', '--stage', 'standard', '--keep-results', 'HEAD']
    const { status, stdout, stderr } = spawnSync(process.execPath, [...nodeFlags, ...args], {
      cwd: this.#root,
      env: { PATH: process.env.PATH, XDG_CACHE_HOME: join(this.#root, 'cache'), ...variables },
      encoding: 'utf8',
    })
    assert.match(stdout, /^\d+ passed, \d+ failed$/m, stderr)
    const ran = readFileSync(join(this.#root, 'journal'), 'utf8').split(' ').filter(Boolean).sort()
    return { outcome: { status, ran }, stdout }
  }

  #write(file: string, text: string): void {
    mkdirSync(dirname(join(this.#root, file)), { recursive: true })
    writeFileSync(join(this.#root, file), text)
  }

  #git(...args: string[]): void {
    const settings = GIT_SETTINGS.flatMap((one) => ['-c', one])
    execFileSync('git', [...settings, ...args], { cwd: this.#root, stdio: 'pipe' })
  }
}

test('after a green run', async (t) => {
  const repository = new Repository(t)
  assert.deepEqual(repository.run().outcome, { status: 0, ran: ALL })

  await t.test('repeats nothing, and counts the kept results', () => {
    const { outcome, stdout } = repository.run()
    assert.deepEqual(outcome, { status: 0, ran: [] })
    assert.match(stdout, /^3 of 3 results of files were kept from earlier runs\n3 passed, 0 failed$/m)
  })

  for (const [file, ran, failing] of [
    ['src/product.ts', ALL, 'product'],
    ['test/shared.ts', ['program'], 'program'],
    ['docs/page.md', ['page'], 'page'],
    ['test/product.test.ts', ['product'], 'product'],
  ] as const)
    await t.test(`finds a bug in ${file}, and then repeats only the failed file`, (t) => {
      t.after(() => repository.commit(FILES))
      repository.commit({ [file]: FILES[file].replace('right', 'wrong') })
      assert.deepEqual(repository.run().outcome, { status: 1, ran })
      assert.deepEqual(repository.run().outcome, { status: 1, ran: [failing] })
    })

  await t.test('finds a bug that is not committed', (t) => {
    t.after(() => repository.edit(FILES))
    repository.edit({ 'test/shared.ts': "export default 'wrong'" })
    assert.deepEqual(repository.run().outcome, { status: 1, ran: ['program'] })
  })

  for (const variables of [{ SEED: '2' }, { RELEASE: 'true' }, { SCALE: '2' }, { CI: 'true' }])
    await t.test(`repeats all files with ${JSON.stringify(variables)}`, () => {
      assert.deepEqual(repository.run(variables).outcome.ran, ALL)
    })

  await t.test('repeats all files on another version of Node.js', () => {
    const code = "Object.defineProperty(process.versions, 'node', { value: '99.0.0' })"
    assert.deepEqual(repository.run({}, `--import=data:text/javascript,${code}`).outcome.ran, ALL)
  })

  await t.test('keeps no result whose input was edited during the run', (t) => {
    t.after(() => repository.commit(FILES))
    const value = "(appendFileSync('docs/page.md', process.env.EDIT ?? ''), readFileSync('docs/page.md'))"
    const bug = { 'docs/page.md': 'wrong', 'test/page.test.ts': testOf('page', value) }
    repository.commit(bug)
    assert.equal(repository.run({ EDIT: 'right' }).outcome.status, 0)
    repository.edit(bug)
    assert.deepEqual(repository.run().outcome, { status: 1, ran: ['page'] })
  })

  await t.test('names a file that has failed and then passed without a change', () => {
    repository.commit({ 'test/page.test.ts': testOf('page', 'process.env.LUCK') })
    assert.equal(repository.run().outcome.status, 1)
    assert.match(repository.run({ LUCK: 'right' }).stdout, /^Flaky: page\.test\.ts/m)
  })
})
