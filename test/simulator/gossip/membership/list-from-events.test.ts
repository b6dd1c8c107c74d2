/** A list that an application keeps from member events alone always equals its `members()`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ClusterOptions, Member } from 'folkmoot'
import fc from '../../../support/fast-check.ts'
import { World } from '../../../support/simulated/simulator.ts'

const STEP = fc.record({
  member: fc.constantFrom(0, 1),
  end: fc.constantFrom('kill', 'kill', 'leave', 'none'),
  downtime: fc.constantFrom(0, 0, 200, 2_000, 12_000),
  isMoved: fc.boolean(),
  version: fc.constantFrom('1', '1', '2'),
  protocolVersion: fc.constantFrom(5, 5, 4),
  uptime: fc.constantFrom(300, 4_000),
})

/** No event announces `leaving` or a new incarnation. Coalescing hides a member that returns and goes again. */
function lineOf({ name, status, address, port, tags, protocol, delegate }: Member): string {
  if (status === 'failed' || status === 'left') return `${name} ${status}`
  return `${name} ${address}:${port} ${JSON.stringify([tags, protocol, delegate])}`
}

const MODES: Record<string, { options: ClusterOptions; lagMs: number }> = {
  'at once': { options: {}, lagMs: 0 },
  'after the coalescing period': {
    options: { coalescePeriod: 3_000, quiescentPeriod: 3_000 },
    lagMs: 20_000,
  },
}

for (const [title, { options, lagMs }] of Object.entries(MODES)) {
  test(`the list from events equals members() ${title}`, () => {
    const property = fc.property(fc.array(STEP, { minLength: 3, maxLength: 6 }), (steps) => {
      const world = new World({ seed: 1, options: { tombstoneTimeout: 5_000, reapInterval: 1_000 } })
      const observer = world.startOne(options)
      const seeds = [observer.ip]
      const nodes = ['a', 'b'].map((nodeName) => world.startOne({ nodeName, seeds, tags: { version: '1' } }))
      const list = new Map<string, Member>()
      const assertEqual = () => {
        for (const { observer: name, kind, member } of world.transitions.splice(0)) {
          if (name !== observer.name || member === undefined || kind === 'change') continue
          if (kind === 'reap') list.delete(member.name)
          else list.set(member.name, member)
        }
        assert.deepEqual(
          [...list.values()].map(lineOf).sort(),
          [...observer.members.values()].map(lineOf).sort(),
        )
      }
      const run = (ms: number) => {
        for (let passed = 0; passed < ms; passed += 100) {
          world.run(100)
          if (lagMs === 0) assertEqual()
        }
      }
      run(5_000)
      for (const { member, end, downtime, isMoved, version, protocolVersion, uptime } of steps) {
        const node = nodes[member]
        const next = { nodeName: node.name, seeds, tags: { version }, protocolVersion }
        if (end === 'none') node.command({ type: 'set-tags', tags: { version } })
        else {
          if (end === 'leave') node.command({ type: 'leave' })
          run(end === 'leave' ? 500 : 0)
          node.kill()
          run(downtime)
          if (isMoved) nodes[member] = world.startOne(next)
          else world.boot(node, next)
        }
        run(uptime)
      }
      run(lagMs)
      assertEqual()
    })
    fc.assert(property, { numRuns: 25 })
  })
}
