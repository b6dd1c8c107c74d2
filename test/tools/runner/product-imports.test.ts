import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { folderOf } from '../../support/local.ts'
import { productImportsOf, removedImportsOf } from './product-imports.ts'

test('finds the removed internals of a test, but excuses no missing public name or fixture', (t) => {
  const dist = folderOf(t)
  mkdirSync(join(dist, 'src'))
  writeFileSync(join(dist, 'src', 'part.js'), 'export { kept, local as aliased };\n')
  writeFileSync(join(dist, 'src', 'index.js'), 'export { other };\n')
  const imports = [
    'import { aliased, gone, kept as mine } from "./src/part.js";',
    'import { Part } from "./workers/moved.js";',
    'import { Cluster } from "./src/index.js";',
    'import { fixture } from "./support/fixture.js";',
  ]
  writeFileSync(join(dist, 'old.test.js'), imports.join('\n'))
  assert.deepEqual(removedImportsOf(join(dist, 'old.test.js'), dist), [
    'gone of src/part.js',
    'workers/moved.js',
  ])
})

test('finds the internals that a program of the test imports', (t) => {
  const dist = folderOf(t)
  const module = join(dist, 'test', 'crash.test.js')
  mkdirSync(join(dist, 'test'))
  writeFileSync(module, 'spawn(new URL("./program.js", import.meta.url));\n')
  writeFileSync(join(dist, 'test', 'program.js'), 'import { Part } from "../src/part.js";\n')
  assert.deepEqual(productImportsOf(module, dist), ['src/part.js'])
})
