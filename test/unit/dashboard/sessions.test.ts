import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Sessions } from '../../../src/dashboard/sessions.ts'

const DAYS_30_MS = 30 * 86_400_000
const SITE = 'ops.test:7380/'
const cookieOf = (sessions: Sessions) => sessions.begin(SITE, 1_000).split(';')[0]

test('accepts a cookie in each process with the token, for 30 days', () => {
  const cookie = cookieOf(new Sessions('secret'))
  const other = new Sessions('secret')
  assert.ok(!cookie.includes('secret'))
  assert.notEqual(other.find(SITE, `a=b; ${cookie}; c=d`, 999 + DAYS_30_MS), undefined)
  assert.equal(other.find(SITE, cookie, 1_000 + DAYS_30_MS), undefined)
})

test('refuses a cookie that was changed, or signed with another token', () => {
  const sessions = new Sessions('secret')
  const [name, value] = cookieOf(sessions).split('=')
  const [id, end, signature] = value.split('.')
  const foreign = cookieOf(new Sessions('other')).split('=')[1]
  for (const wrong of [
    '',
    'secret',
    `${id}.${end}`,
    `x.${end}.${signature}`,
    `${id}.9${end}.${signature}`,
    foreign,
  ])
    assert.equal(sessions.find(SITE, `${name}=${wrong}`, 2_000), undefined, wrong)
})

test('ends only the session that signs out', () => {
  const sessions = new Sessions('secret')
  const [first, second] = [cookieOf(sessions), cookieOf(sessions)]
  sessions.end(SITE, sessions.find(SITE, first, 2_000))
  assert.equal(sessions.find(SITE, first, 2_000), undefined)
  assert.deepEqual(
    sessions.find(SITE, `${first}; ${second}`, 2_000),
    sessions.find(SITE, second, 2_000) ?? 'none',
  )
})

test('opens only the site of its sign-in', () => {
  const sessions = new Sessions('secret')
  for (const other of ['ops.test:7381/', 'ops.test:7380/cluster/'])
    assert.equal(sessions.find(other, cookieOf(sessions), 2_000), undefined, other)
})

test('refuses the value of a session under the cookie name of another site', () => {
  const sessions = new Sessions('secret')
  const other = 'ops.test:7381/'
  const [name] = sessions.begin(other, 1_000).split('=')
  const [, value] = cookieOf(sessions).split('=')
  assert.equal(sessions.find(other, `${name}=${value}`, 2_000), undefined)
})
