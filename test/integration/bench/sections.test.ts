import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { SECTIONS } from '../../../bench/sections.ts'
import { checkout } from '../../support/checkout.ts'

test('bench/README.md describes every section', () => {
  const readme = readFileSync(join(checkout, 'bench', 'README.md'), 'utf8')
  assert.deepEqual(
    SECTIONS.map(({ name }) => name).filter((name) => !readme.includes(`### \`${name}\``)),
    [],
  )
})
