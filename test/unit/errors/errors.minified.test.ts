/** A minifier renames classes, so no error may depend on the identifier of its class. */
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { ClusterClosed, FolkmootError } from '../../../src/errors/errors.ts'
import { checkout, modulePath } from '../../support/checkout.ts'

for (const file of readdirSync(join(checkout, 'src', 'errors')).filter((file) => file.endsWith('.ts')))
  test(`each error class of ${file} declares its name`, async () => {
    const module = await import(pathToFileURL(modulePath(`src/errors/${file}`)).href)
    for (const [name, value] of Object.entries(module)) {
      if (typeof value !== 'function' || !(value.prototype instanceof Error)) continue
      // A static field is enumerable, unlike the name that a class gets from its identifier.
      assert.ok(Object.keys(value).includes('name'), `${name} needs a static field with its name`)
      assert.equal(value.name, name)
    }
  })

test("an application's subclass keeps its own name", () => {
  class ShopClosed extends ClusterClosed {}
  assert.equal(new ShopClosed('order').name, 'ShopClosed')
  assert.ok(new ShopClosed('order') instanceof ClusterClosed)
  assert.equal(new ClusterClosed('join') instanceof ShopClosed, false)
})

test('two subclasses that a minifier has given the same name stay distinct', () => {
  const [One, Other] = [class E extends FolkmootError {}, class E extends FolkmootError {}]
  assert.equal(new One('ERR_ONE', 'one') instanceof Other, false)
})
