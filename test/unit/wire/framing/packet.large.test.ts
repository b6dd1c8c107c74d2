/**
 * Memory that the largest datagrams can cost: 64 KiB of each expensive structure, in a process that
 * counts its allocations. Time is only reported, since the machine can be busy.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { modulePath } from '../../../support/checkout.ts'

const MEBIBYTE = 1024 * 1024

test('allocates only a small multiple of the size of any datagram', (t) => {
  // With so much space for young objects, nothing is collected during one measurement.
  const flags = ['--expose-gc', '--min-semi-space-size=64', '--max-semi-space-size=64']
  const script = modulePath('test/support/programs/large-inputs.ts')
  const costs: { what: string; bytes: number; ms: number }[] = JSON.parse(
    execFileSync(process.execPath, [...flags, script], { encoding: 'utf8' }),
  )
  assert.ok(costs.length > 30)
  const [dearest] = [...costs].sort((a, b) => b.bytes - a.bytes)
  const [slowest] = [...costs].sort((a, b) => b.ms - a.ms)
  t.diagnostic(`most memory: ${dearest.what}, ${Math.round(dearest.bytes / 1024)} KiB`)
  t.diagnostic(`most time: ${slowest.what}, ${slowest.ms.toFixed(2)} ms`)
  const typical = costs.filter(({ bytes }) => bytes <= MEBIBYTE).length / costs.length
  assert.ok(typical >= 0.9, `only ${typical} of them are below a MiB: ${JSON.stringify(costs)}`)
  assert.ok(dearest.bytes < 8 * MEBIBYTE, `${dearest.what}: ${dearest.bytes}`)
})
