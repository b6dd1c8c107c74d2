/** Members that share a CPU wait for each other. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { World } from '../../support/simulated/simulator.ts'

const MEMBERS = 8

function formingOn(cores: number): World {
  const world = new World({ seed: 1, handling: 'pass' })
  world.limitCpu(cores)
  world.pool(MEMBERS)
  return world
}

function formationMs(cores: number): number {
  const world = formingOn(cores)
  return world.runUntilEvery(5, () => world.isOneView(), 60_000)
}

test('forms a cluster later with fewer cores', () => {
  const [slowMs, fastMs] = [formationMs(0.05), formationMs(2)]
  assert.ok(slowMs > 5 * fastMs && slowMs < 60_000, `${slowMs} ms and ${fastMs} ms`)
})

test('uses no more CPU time than the cores have', () => {
  const world = formingOn(0.005)
  world.run(10_000)
  const usedMs = world.cpu?.usedMs ?? 0
  // The last turn is paid in advance.
  assert.ok(usedMs > 45 && usedMs < 55, `${usedMs} ms`)
})

test('repeats a run with the same seed exactly', () => {
  const [one, other] = [formingOn(0.05), formingOn(0.05)]
  for (const world of [one, other]) world.run(5_000)
  assert.equal(one.hash, other.hash)
})
