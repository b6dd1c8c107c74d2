/** The address of a Consul server, from options and from the variables of Consul's own tools. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { consulAccess } from '../../../../src/stores/consul/environment.ts'

test('reads the variables of the tools of Consul as they do', () => {
  const urlsOf = (env: Record<string, string>, given?: string[]) => consulAccess(env, given).urls
  assert.deepEqual(urlsOf({}), ['http://127.0.0.1:8500'])
  assert.deepEqual(urlsOf({ CONSUL_HTTP_ADDR: '10.0.0.1:8500' }), ['http://10.0.0.1:8500'])
  assert.deepEqual(urlsOf({ CONSUL_HTTP_ADDR: 'consul:8501', CONSUL_HTTP_SSL: 'true' }), [
    'https://consul:8501',
  ])
  assert.deepEqual(urlsOf({ CONSUL_HTTP_ADDR: 'https://consul:8501' }), ['https://consul:8501'])
  assert.deepEqual(urlsOf({ CONSUL_HTTP_ADDR: 'http://consul:8500' }), ['http://consul:8500'])
  // The token would go over the network in plain text otherwise.
  const secure = { CONSUL_HTTP_ADDR: 'http://consul:8501', CONSUL_HTTP_SSL: 'true' }
  assert.deepEqual(urlsOf(secure), ['https://consul:8501'])
  assert.deepEqual(urlsOf(secure, ['http://c:3', 'd:4']), ['http://c:3', 'https://d:4'])
  assert.deepEqual(urlsOf({ CONSUL_HTTP_ADDR: 'unix:///run/consul.sock' }), ['unix:///run/consul.sock'])
  assert.deepEqual(urlsOf({ CONSUL_HTTP_ADDR: 'a:1' }, ['b:2', 'http://c:3']), ['http://b:2', 'http://c:3'])
  const { token, caFile } = consulAccess({ CONSUL_HTTP_TOKEN: 'secret', CONSUL_CACERT: '/ca.pem' }, undefined)
  assert.deepEqual([token, caFile], ['secret', '/ca.pem'])
})
