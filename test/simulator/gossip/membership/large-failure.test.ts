/** A tenth of a large cluster becomes unreachable, in virtual time. `SCALE=10` has 1,000 members. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { World } from '../../../../src/simulator/world.ts'
import { scaled } from '../../../support/scale.ts'
import { Meter } from '../../../support/simulated/pool.ts'

const MEMBERS = scaled(100)
const LIMIT_MS = 30_000
/** For each member and second. 1,000 members need about 30, and other seeds may need a little more. */
const MAX_DATAGRAMS = 33

test(`detects within 30 s and with little traffic that 10% of ${MEMBERS} members are unreachable`, (t) => {
  const failures: string[] = []
  const world = new World({
    seed: 1,
    handling: 'share',
    applications: 'light',
    states: 'compared',
    options: { compression: false, hostStall: { after: 0 } },
    keep({ kind, name }) {
      if (kind === 'failed') failures.push(name)
      return false
    },
  })
  const nodes = world.preformedPool(MEMBERS)
  world.run(5_000)
  const unreachable = nodes.slice(0, MEMBERS / 10)
  const others = nodes.slice(unreachable.length)
  world.split(unreachable, others)
  for (const node of unreachable) node.kill()
  const meter = new Meter({ world, nodes })
  const isDetected = () => failures.length >= unreachable.length * others.length
  const tookMs = world.runUntilEvery(100, isDetected, LIMIT_MS)
  const { datagrams } = meter.read()
  t.diagnostic(`${Math.round(tookMs)} ms, ${datagrams.toFixed(1)} datagrams for each member and second`)
  assert.ok(tookMs <= LIMIT_MS)
  assert.deepEqual(new Set(failures), new Set(unreachable.map(({ name }) => name)))
  assert.ok(datagrams <= MAX_DATAGRAMS, `${datagrams} datagrams`)
})
