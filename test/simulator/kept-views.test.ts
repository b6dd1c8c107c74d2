/** The facade and its add-ons keep no part of a buffer, while a service uses all features through a fault. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Library, loadLibrary } from '../stress/absence/library.ts'
import { simulateCase } from '../stress/absence/simulated.ts'
import { holdersOfViews } from '../support/actors/kept-views.ts'

const LOOK_INTERVAL_MS = 1_900

test('no feature keeps a part of a buffer', async () => {
  const library = await loadLibrary()
  const holders = new Set<string>()
  let looks = 0
  const watched = <Root extends object>(root: Root): Root => {
    setInterval(() => {
      looks += 1
      for (const holder of holdersOfViews(root, root.constructor.name)) holders.add(holder)
    }, LOOK_INTERVAL_MS)
    return root
  }
  const watching = Object.assign({}, library, {
    objects: (...args: unknown[]) => watched(Reflect.apply(library.objects, undefined, args)),
    presence: (...args: unknown[]) => watched(Reflect.apply(library.presence, undefined, args)),
    async createAdapter(...args: Parameters<Library['createAdapter']>) {
      const adapterOf = await library.createAdapter(...args)
      watched(args[0])
      return new Proxy(adapterOf, { construct: (...call) => watched(Reflect.construct(...call)) })
    },
  })
  await simulateCase(watching, { fault: 'cut', seconds: 15, incident: 'deploy', seed: 1 })
  assert.ok(looks > 0)
  assert.deepEqual([...holders], [])
})
