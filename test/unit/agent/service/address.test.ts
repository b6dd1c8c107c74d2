/** Addresses of agents as people type them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type AgentAddress, addressToDial, parseAgentAddress } from '../../../../src/agent/service/address.ts'
import { InvalidOption } from '../../../../src/errors/errors.ts'

const at = (host: string, port = 7373): AgentAddress => ({ host, port })

const RIGHT: Record<string, AgentAddress> = {
  '127.0.0.1:7373': at('127.0.0.1'),
  '10.0.0.1:17373': at('10.0.0.1', 17_373),
  ' 10.0.0.1\n': at('10.0.0.1'),
  localhost: at('localhost'),
  'agent.example.com:80': at('agent.example.com', 80),
  '[::1]:7373': at('::1'),
  '::1': at('::1'),
  '[fe80::1%eth0]': at('fe80::1%eth0'),
  '[0:0::0]:7373': at('::1'),
  '::': at('::1'),
  ':7373': at('127.0.0.1'),
  '0.0.0.0:7373': at('127.0.0.1'),
  '[::]:7373': at('::1'),
  'tcp://10.0.0.1:7373': at('10.0.0.1'),
  '/run/serf.sock': { path: '/run/serf.sock' },
  './serf.sock': { path: './serf.sock' },
  'unix:/run/serf.sock': { path: '/run/serf.sock' },
  'unix:///run/serf.sock': { path: '/run/serf.sock' },
  'unix:serf.sock': { path: 'serf.sock' },
  '\\\\.\\pipe\\serf': { path: '\\\\.\\pipe\\serf' },
  '//./pipe/serf': { path: '//./pipe/serf' },
}

test('reads addresses as people type them', () => {
  for (const [address, endpoint] of Object.entries(RIGHT))
    assert.deepEqual(addressToDial(address), endpoint, address)
})

test('lets a server listen on all addresses, and on any port', () => {
  assert.deepEqual(parseAgentAddress('0.0.0.0'), at('0.0.0.0'))
  assert.deepEqual(parseAgentAddress('[::]:0'), at('::', 0))
  assert.throws(() => addressToDial('10.0.0.1:0'), InvalidOption)
})

test('refuses everything else with the address in the message', () => {
  const wrong = [
    '',
    'unix:',
    'http://10.0.0.1:7373',
    '10.0.0.1:99999',
    '10.0.0.1:',
    '10.0.0',
    '::1:7373x',
    'a b',
  ]
  for (const address of [...wrong, 7373, null, '/run/\0'])
    assert.throws(() => parseAgentAddress(address), InvalidOption, String(address))
})
