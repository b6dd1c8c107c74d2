import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EDGE_RADIUS, MapLayout, type Point } from '../../../../src/dashboard/page/map-layout.ts'
import type { PathRecord } from '../../../../src/dashboard/records.ts'

/** A member in the plane of two of its eight dimensions. */
function path(name: string, rtt: number | null, degrees = 0): PathRecord {
  const angle = (degrees / 180) * Math.PI
  const [x, y] = [Math.cos(angle) * (rtt ?? 0), Math.sin(angle) * (rtt ?? 0)]
  const coordinate = rtt === null && name !== 'self' ? null : { vector: [0, x, 0, 0, y, 0, 0, 0], height: 0 }
  return { name, rtt, coordinate, path: 'UDP works' }
}

const radius = ({ x, y }: Point) => Math.hypot(x, y)

test('puts this member in the centre, near ones around it, and those without a coordinate at the edge', () => {
  const paths = [path('self', null), path('near', 1, 10), path('far', 100, 100), path('lost', null)]
  const { points, rings } = new MapLayout().layOut(paths, 'self')
  const of = (name: string) => radius(points.get(name) ?? { x: 9, y: 9 })
  assert.equal(of('self'), 0)
  assert.ok(of('near') < of('far') && of('far') < of('lost'))
  assert.ok(Math.abs(of('lost') - EDGE_RADIUS) < 1e-9)
  assert.deepEqual(
    rings.map(({ rtt }) => rtt),
    [1, 10, 100],
  )
})

test('puts members of one location beside each other, and leaves them there', () => {
  const layout = new MapLayout()
  const members = Array.from({ length: 60 }, (_, i) => path(`m${i}`, 10 + (i % 7), (i % 3) * 120 + (i % 10)))
  const angleOf = ({ x, y }: Point) => Math.atan2(y, x)
  const arrange = () => {
    const { points } = layout.layOut([path('self', null), ...members], 'self')
    return members.map(({ name }) => angleOf(points.get(name) ?? { x: 0, y: 0 }))
  }
  const first = arrange()
  const apart = (a: number, b: number) => Math.abs(Math.atan2(Math.sin(a - b), Math.cos(a - b)))
  for (let i = 3; i < 60; i++)
    assert.ok(apart(first[i], first[i % 3]) < 1.8, `${first[i]} and ${first[i % 3]}`)
  const order = members.map((_, i) => i).sort((a, b) => first[a] - first[b])
  const changes = order.filter((member, i) => member % 3 !== order[(i + 1) % 60] % 3)
  assert.ok(changes.length <= 4, 'the three places are three sectors')
  const second = arrange()
  assert.ok(first.every((angle, i) => apart(angle, second[i]) < 0.1))
})

test('lays out a cluster of which nothing is known yet', () => {
  const { points, rings } = new MapLayout().layOut([path('self', null), path('b', null)], 'self')
  assert.equal(points.size, 2)
  assert.equal(rings.length, 0)
})
