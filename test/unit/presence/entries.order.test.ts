/** `since`, and the order of the entries of a key. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Presence } from '../../../src/presence/index.ts'
import { changesOf, Scene, scripted, valuesOf } from './scene.ts'
import { START_MS } from './virtual-time.ts'

const HOUR_MS = 3_600_000
const timesOf = (online: Presence) => online.get('key').map(({ since }) => since - START_MS)

test('dates an entry by its own clock, and sorts it after those of a fast clock', async (t) => {
  const scene = new Scene(t)
  const { here, there } = await scene.pair()
  scene.skewMs = HOUR_MS
  const fast = there.add('key', 'fast')
  scene.skewMs = 0
  await scene.advance(100)
  const first = here.add('key', 'first')
  await scene.advance(100)
  here.add('key', 'second')
  first.update('first!')
  await scene.advance(100)
  const late = await scene.start('c').open()
  for (const online of [here, there, late]) {
    assert.deepEqual(valuesOf(online), ['fast', 'first!', 'second'])
    assert.deepEqual(timesOf(online), [HOUR_MS + 100, 200, 300])
  }
  fast.remove()
  await scene.advanceTo(1_000)
  late.add('key', 'third')
  await scene.advance(100)
  assert.deepEqual(timesOf(here), [200, 300, 1_000])
})

test('gives each entry of a process a later time, also if its clock stands still or goes back', async (t) => {
  const scene = new Scene(t)
  const { here, there } = await scene.pair()
  here.add('key', 0).remove()
  here.add('key', 1)
  scene.skewMs = -50
  here.add('key', 2)
  await scene.advance(10)
  for (const online of [here, there])
    assert.deepEqual(
      online.get('key').map(({ since }) => since),
      [1_000_100.001, 1_000_100.002],
    )
})

test('sorts entries of one time by process, and then by name', async (t) => {
  const scene = new Scene(t)
  const all = []
  for (const [name, id] of [
    ['b', 2],
    ['a', 3],
    ['c', 2],
    ['a', 2],
    ['d', 1],
  ] as const)
    all.push({ online: await scene.start(name, id).open(), value: `${name}${id}` })
  for (const { online, value } of all) online.add('key', value)
  await scene.advance(100)
  for (const { online } of all) assert.deepEqual(valuesOf(online), ['d1', 'a2', 'b2', 'c2', 'a3'])
})

test('stays readable after an entry with the last possible time, or with a clock beyond it', async (t) => {
  const { scene, owner, reader, online } = await scripted(t, ['[7,1,2]\n[0,8000000000000000,"key",0]'])
  online.add('key', 1)
  scene.skewMs = 9e12
  online.add('key', 2)
  const [header, ...lines] = (await owner.ask(reader, '[0,0,0]')).split('\n')
  assert.deepEqual(lines, ['[0,8000000000000000,"key",1]', '[1,0,"key",2]'])
  assert.deepEqual(JSON.parse(header)[3], [8e15 - online.get('key')[1].since * 1_000, 0])
})

test('replaces an entry whose key, time or place has changed, and keeps an equal one', async (t) => {
  const { online, publish } = await scripted(t, ['[7,1,2]\n[0,5000,"key",{"a":1}]'])
  const changes = changesOf(online)
  await publish('[7,2,2]\n[0,5000,"key",{"a":1}]')
  assert.equal(changes.length, 0)
  await publish('[7,3,2,[1000]]\n[0,6000,"key",{"a":1}]')
  await publish('[7,4,2,[1000]]\n[0,6000,"key",{"a":1}]')
  await publish('[7,5,2]\n[0,6000,"key",{"a":1}]')
  await publish('[7,6,2]\n[0,6000,"other",{"a":1}]')
  assert.deepEqual(
    changes.map(({ key, added, removed }) => [key, added[0]?.since, removed[0]?.since]),
    [
      ['key', 5, 5],
      ['key', 6, 5],
      ['key', undefined, 6],
      ['other', 6, undefined],
    ],
  )
})
