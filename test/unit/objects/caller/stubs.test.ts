import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestFailed } from '../../../../src/errors/links.ts'
import { staleCopy, unknownOutcome } from '../../../../src/objects/errors.ts'
import { KEY, LoneCaller } from './lone-caller.ts'

test('awaiting or printing a stub sends nothing', async () => {
  const lone = new LoneCaller()
  const stub = lone.stubs.get(KEY, undefined)
  assert.equal(await stub, stub)
  assert.equal(`${JSON.stringify(stub)} ${stub}`, '{} [object Object]')
  assert.equal(lone.requests.length, 0)
})

test('names the method and the argument that cannot be sent', async () => {
  const stub = Object(new LoneCaller().stubs.get(KEY, undefined))
  await assert.rejects(stub.add(1, { run() {} }), {
    code: 'ERR_INVALID_ARGUMENT',
    message: /^add: argument 2/,
  })
})

test('throws the error of a method as it is, but never one that is about another call or the storage', async () => {
  const lone = new LoneCaller()
  const failureFor = async (cause: Error) => {
    const call = lone.call()
    ;(await lone.next()).fail('threw', true, cause)
    return call.then(assert.ifError, (error) => error)
  }
  assert.equal((await failureFor(new Error('잔액 부족'))).message, '잔액 부족')
  const nested = new RequestFailed({ member: 'b', topic: 'other' }, 'full', false)
  for (const cause of [nested, staleCopy(), unknownOutcome('no response')]) {
    const failure = await failureFor(cause)
    assert.match(failure.message, /^call of "kind\/add": /)
    assert.equal(failure.mayHaveRun, true)
  }
})

test('a stream begins with its first read, and its return cancels the request', async () => {
  const lone = new LoneCaller()
  const stream = Object(lone.stubs.stream(KEY)).count()
  await lone.advance(0)
  assert.equal(lone.requests.length, 0)
  const read = stream.next()
  const { options } = await lone.next()
  await stream.return()
  assert.equal(options.signal?.aborted, true)
  assert.equal((await read).done, true)
})
