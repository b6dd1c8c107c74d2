/** The steps of docs/guide/security.md, for a cluster without keys. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Machine, VirtualNetwork, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { allCallAll, type Deployment, startInstance } from './calling-instances.ts'

const KEY = Buffer.alloc(32, 1).toString('base64')

test('a running cluster is encrypted, and no call fails', { skip: withoutNamespaces }, async (t) => {
  const start = ({ options, env = {} }: Deployment, { ip, namespace }: Machine, seed?: Machine) =>
    startInstance(t, {
      namespace,
      env,
      options: { ...options, nodeName: ip, ...(seed && { seeds: [seed.ip] }) },
    })
  const trusting = { options: { trustedNetwork: true } }
  const network = new VirtualNetwork(t)
  const hosts = [network.add(), network.add(), network.add()]
  const instances = [await start(trusting, hosts[0])]
  for (const host of hosts.slice(1)) instances.push(await start(trusting, host, hosts[0]))
  await allCallAll(instances)

  for (const change of [
    { encryptionKeys: [KEY], verifyIncoming: false, verifyOutgoing: false },
    { verifyOutgoing: true },
    { verifyIncoming: true },
  ]) {
    await Promise.all(instances.map((instance) => instance.call('setLocal', change)))
    await allCallAll(instances)
  }
  for (const [i, host] of hosts.entries()) {
    const { calls, failures } = await instances[i].call('stop')
    t.diagnostic(`${host.ip}: ${failures.length} of ${calls} calls failed`)
    assert.deepEqual(failures, [])
    instances[i] = await start(
      { options: {}, env: { FOLKMOOT_KEY: KEY } },
      host,
      hosts[(i + 1) % hosts.length],
    )
    await allCallAll(instances)
  }

  await assert.rejects(start(trusting, network.add(), hosts[0]), { code: 'ERR_JOIN_REFUSED' })
  for (const { failures } of await Promise.all(instances.map((instance) => instance.call('stop'))))
    assert.deepEqual(failures, [])
})
