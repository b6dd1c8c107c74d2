/** The pool and client of `pg.native`. The binding to libpq needs a compiler, so an empty package replaces it. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { folderOf, programFolder } from '../../../support/local.ts'

test('the storage refuses a native pool at once, and says why', async (t) => {
  const packages = folderOf(t)
  writeFileSync(join(packages, 'pg-native.js'), 'module.exports = class {}')
  const program = join(programFolder(), 'native.mjs')
  writeFileSync(
    program,
    `import { postgres } from 'folkmoot/postgres'
    import pg from 'pg'
    const store = postgres(new pg.native.Pool())
    try {
      store.storage
    } catch ({ code, message }) {
      console.log(code, message)
    }`,
  )
  const env = { ...process.env, NODE_PATH: packages }
  const { stdout } = await promisify(execFile)(process.execPath, [program], { env })
  assert.match(stdout, /^ERR_INVALID_ARGUMENT postgres: .* binary parameters, which pg\.native cannot send/)
})
