import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertNotExposed, isExposed } from '../../../src/options/exposure.ts'
import { type ClusterOptions, validateOptions } from '../../../src/options/options.ts'

const KEY = Buffer.alloc(32, 1).toString('base64')
const exposes = (options: ClusterOptions, variable = '') =>
  isExposed(validateOptions(options, 'host', 1, variable))

test('only a loopback address protects a member without keys', () => {
  for (const bind of ['127.0.0.1', '127.9.9.9:0', '[::1]:7946', 'localhost:0'])
    assert.equal(exposes({ bind }), false, bind)
  for (const bind of [undefined, '[::]:7946', '10.0.0.1', 'eth0', 'localhost.example.org'])
    assert.equal(exposes({ bind }), true, bind)
})

test('keys from any source, or a trusted network, allow every address', () => {
  assert.equal(exposes({ encryptionKeys: [KEY] }), false)
  assert.equal(exposes({}, KEY), false)
  assert.equal(exposes({ keyringFile: 'keyring.json' }), false)
  assert.equal(exposes({ trustedNetwork: true }), false)
})

test('does not take a text from the environment for trust', () => {
  assert.throws(() => exposes(Object({ trustedNetwork: 'false' })), {
    code: 'ERR_INVALID_OPTION',
    option: 'trustedNetwork',
  })
})

test('throws only for an exposed member', () => {
  assertNotExposed(validateOptions({ bind: '127.0.0.1' }, 'host'))
  assert.throws(() => assertNotExposed(validateOptions({}, 'host')), {
    option: 'bind',
    message: /FOLKMOOT_KEY.*trustedNetwork: true$/,
  })
})
