/** The option `share`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { validateOptions } from '../../../src/options/options.ts'

test('a shared member runs in one thread, and has the tags of its process', () => {
  const { share, threads } = validateOptions({ share: 'web', tags: { a: '1' }, fixedTags: { b: '2' } }, 'h')
  assert.deepEqual(
    [share, threads],
    [{ location: 'web', tags: { a: '1', b: '2' }, id: '', build: '' }, 'one'],
  )
  assert.equal(validateOptions({ share: '/run/web' }, 'h').share?.location, '/run/web')
  assert.equal(validateOptions({}, 'h').share, undefined)
})

test('refuses what a shared member cannot have, with the reason', () => {
  const cases: [object, RegExp][] = [
    [{ share: '' }, /a name of up to 48/],
    [{ share: '../web' }, /a name of up to 48/],
    [{ share: 7 }, /a name of up to 48/],
    [{ share: 'web', threads: 'per-actor' }, /threads per-actor: a shared member runs in one thread/],
    [{ share: 'web', threads: 'none' }, /runs in one thread/],
    [{ share: 'web', tagsFile: '/tmp/tags' }, /each process has its own tags/],
    [{ share: 'web', hostStall: { action: 'leave' } }, /must not remove the others/],
    [{ share: 'web', transport: { module: 'file:///t.js' } }, /a custom transport/],
  ]
  for (const [options, message] of cases)
    assert.throws(() => validateOptions(options, 'h'), {
      code: 'ERR_INVALID_OPTION',
      message,
    })
})
