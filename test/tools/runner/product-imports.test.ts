import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { folderOf } from '../../support/local.ts'
import { productImportsOf } from './product-imports.ts'

test('finds the internals that a program of the test imports', (t) => {
  const dist = folderOf(t)
  const module = join(dist, 'test', 'crash.test.js')
  mkdirSync(join(dist, 'test'))
  writeFileSync(module, 'spawn(new URL("./program.js", import.meta.url));\n')
  writeFileSync(join(dist, 'test', 'program.js'), 'import { Part } from "../src/part.js";\n')
  assert.deepEqual(productImportsOf(module, dist), ['src/part.js'])
})
