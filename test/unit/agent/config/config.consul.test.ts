/** The agent's setting `consul`: it changes the defaults that a node of Consul needs. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { configure } from '../../../../src/agent/config/config.ts'
import { ConfigError } from '../../../../src/agent/config/config-files.ts'
import { agentFlags } from '../../../../src/agent/config/settings.ts'
import { parseFlags } from '../../../../src/agent/go/flags.ts'

const files = { read: () => '', list: () => undefined }
const config = (...args: string[]) => configure(parseFlags(agentFlags(), args), files, 'host-1')

test('takes port, protocol and leave of Consul agents, unless others are set', () => {
  const { cluster, consul, leaveOnTerminate } = config('-consul=dc1', '-node=web-1', '-advertise=10.0.0.5')
  assert.equal(consul, 'dc1')
  assert.equal(leaveOnTerminate, true)
  assert.equal(cluster.bind, '0.0.0.0:8301')
  assert.equal(cluster.advertise, '10.0.0.5:8301')
  assert.equal(cluster.protocolVersion, 4)
  const other = config('-consul=dc1', '-node=web-1', '-bind=10.0.0.5:9000', '-protocol=5').cluster
  assert.equal(other.bind, '10.0.0.5:9000')
  assert.equal(other.protocolVersion, 5)
})

test('needs a name, since the host name belongs to the Consul agent', () => {
  assert.throws(() => config('-consul=dc1'), ConfigError)
})
