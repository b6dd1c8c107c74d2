import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type AccessRequest, type AccessRules, accessOf } from '../../../src/dashboard/access.ts'

const LOCAL: AccessRules = { token: undefined, open: 'loopback' }
const GUARDED: AccessRules = { token: 'secret', open: 'loopback' }

function visit(
  headers: AccessRequest['headers'] = {},
  address = '127.0.0.1',
  httpVersion = '1.1',
): AccessRequest {
  return {
    headers: { host: 'localhost:7380', ...headers },
    address,
    httpVersion,
    hasSession: false,
    changesSession: false,
  }
}

const access = (one: AccessRequest, rules = LOCAL) => accessOf(one, rules)

test('lets programs and browsers on this machine in', () => {
  for (const host of ['localhost:7380', '127.0.0.1:7380', '127.9.8.7', '[::1]:7380'])
    assert.equal(access(visit({ host })), 'granted', host)
  for (const address of ['127.0.0.2', '::1', '::ffff:127.0.0.1'])
    assert.equal(access(visit({}, address)), 'granted', address)
})

test('takes a request for remote that a proxy on this machine forwarded', () => {
  for (const header of ['x-forwarded-for', 'x-forwarded-host', 'forwarded', 'via', 'x-real-ip'])
    assert.equal(access(visit({ [header]: '' })), 'closed', header)
  assert.equal(access(visit({}, '127.0.0.1', '1.0')), 'closed')
  assert.equal(access(visit({ referer: 'https://status.example/' })), 'closed')
})

test('refuses names of other sites that lead to this machine', () => {
  for (const host of ['evil.example:7380', 'localhost.evil.example', '127.0.0.1.evil.example', undefined])
    assert.equal(access(visit({ host })), 'closed', host)
})

test('refuses pages of other sites, with and without a token', () => {
  const origins = ['http://evil.example', 'null', 'http://localhost:3000']
  for (const origin of origins)
    for (const rules of [LOCAL, GUARDED, { token: undefined, open: 'everybody' } as const])
      assert.equal(access(visit({ origin, authorization: 'Bearer secret' }), rules), 'foreign', origin)
  assert.equal(access(visit({ origin: 'http://localhost:7380' })), 'granted')
})

test('takes the host that a page names only for a sign-in or a sign-out', () => {
  const headers = { origin: 'https://ops.example', authorization: 'Bearer secret' }
  const naming = (host: string) => visit({ ...headers, 'folkmoot-page-host': host })
  const changing = (one: AccessRequest) => access({ ...one, changesSession: true }, GUARDED)
  assert.equal(changing(naming('ops.example')), 'granted')
  assert.equal(changing(naming('ops.example:8443')), 'foreign')
  assert.equal(changing(visit(headers)), 'foreign')
  const rewritten = { ...headers, origin: 'http://localhost:7380', 'folkmoot-page-host': 'ops.example' }
  assert.equal(changing(visit(rewritten)), 'granted')
  assert.equal(changing(visit({ ...headers, origin: 'null' })), 'foreign')
  for (const rules of [LOCAL, GUARDED, { token: undefined, open: 'everybody' } as const])
    assert.equal(access(naming('ops.example'), rules), 'foreign')
  assert.equal(access(visit({ host: 'evil.example', 'folkmoot-page-host': 'localhost' })), 'closed')
})

test('wants the token from elsewhere, as a header or as a session', () => {
  const from = (headers: AccessRequest['headers']) =>
    access(visit({ host: 'web-1:7380', ...headers }, '10.0.0.9'), GUARDED)
  assert.equal(from({}), 'token')
  assert.equal(from({ authorization: 'Bearer wrong' }), 'token')
  assert.equal(from({ authorization: 'secret' }), 'token')
  assert.equal(from({ authorization: 'bearer secret' }), 'granted')
  assert.equal(from({ authorization: 'Basic b3BzOg==', 'folkmoot-token': 'secret' }), 'granted')
  assert.equal(from({ 'folkmoot-token': 'wrong' }), 'token')
  assert.equal(from({ authorization: 'Bearer secret', 'folkmoot-token': 'wrong' }), 'granted')
  assert.equal(access({ ...visit({}, '10.0.0.9'), hasSession: true }, GUARDED), 'granted')
})
