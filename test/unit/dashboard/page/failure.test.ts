import assert from 'node:assert/strict'
import { test } from 'node:test'
import { failureOf, failureOfResponse, PasswordChallenge } from '../../../../src/dashboard/page/failure.ts'
import { REFUSALS } from '../../../../src/dashboard/protocol.ts'

test('tells a refusal of the dashboard from the same status of a proxy', () => {
  const own = failureOfResponse(404, JSON.stringify({ error: REFUSALS.unknownMember.error }))
  assert.equal(own.is('unknownMember'), true)
  assert.equal(own.is('token'), false)
  assert.equal(own.message, 'There is no member of this name (HTTP 404)')
  for (const body of ['<h1>Not Found</h1>', '', 'null', '{"error":{"code":404}}']) {
    assert.equal(failureOfResponse(404, body).is('unknownMember'), false)
    assert.equal(failureOfResponse(404, body).message, 'The request has failed (HTTP 404)')
  }
})

test('recognizes a proxy that asks the browser for a password', () => {
  const isPassword = (challenge: string) => failureOfResponse(401, '', challenge) instanceof PasswordChallenge
  for (const challenge of ['Basic realm="ops"', 'digest realm="ops"', 'Negotiate', 'Bearer, NTLM'])
    assert.equal(isPassword(challenge), true, challenge)
  for (const challenge of ['', 'Bearer realm="basic"']) assert.equal(isPassword(challenge), false, challenge)
})

test('shortens a long error', () => {
  const { message } = failureOfResponse(500, JSON.stringify({ error: 'x'.repeat(5_000) }))
  assert.equal(message, `${'x'.repeat(200)} (HTTP 500)`)
})

test('names the reason of what a request has thrown', () => {
  assert.match(failureOf(failureOfResponse(504, '')).message, /^A proxy got no response/)
  assert.match(failureOf(new TypeError('Failed to fetch')).message, /^No connection/)
})
