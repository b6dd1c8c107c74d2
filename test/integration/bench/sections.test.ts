import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { SECTIONS, sectionOf } from '../../../bench/sections.ts'
import { checkout } from '../../support/checkout.ts'

const RELEASED_NAMES =
  `cost shared events stream joining growth pings http messaging messaging-limits overload
  subjects pools news sizes traffic mass-join starts socket-io presence micro large largest ageing accuracy
  false-failures lifeguard reality tail`.split(/\s+/)

test('every name of a section in 0.6.0 still selects one', () => {
  for (const name of RELEASED_NAMES) assert.doesNotThrow(() => sectionOf(name), name)
})

test('bench/README.md describes every section', () => {
  const readme = readFileSync(join(checkout, 'bench', 'README.md'), 'utf8')
  assert.deepEqual(
    SECTIONS.map(({ name }) => name).filter((name) => !readme.includes(`### \`${name}\``)),
    [],
  )
})
