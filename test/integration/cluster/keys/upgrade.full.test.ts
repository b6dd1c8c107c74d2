/** The steps of CHANGELOG.md and docs/guide/security.md, for a cluster without keys. */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { type TestContext, test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { LOAD_TOLERANT } from '../../../support/local.ts'
import {
  inNamespace,
  type Machine,
  VirtualNetwork,
  withoutNamespaces,
} from '../../../support/networks/virtual-network.ts'
import { Calls, kill, killAtExit } from '../../../support/processes/child-process.ts'
import { DEFAULT_LIBRARY } from '../../../support/processes/member-host.ts'
import { releasedLibrary, withoutReleased } from '../../../support/released.ts'
import type { UpgradingFunctions } from './upgrading-program.ts'

const KEY = Buffer.alloc(32, 1).toString('base64')

type Instance = Calls<UpgradingFunctions>

interface Version {
  library: string
  options?: ClusterOptions
  env?: Record<string, string>
}

async function startInstance(
  t: TestContext,
  { library, options, env }: Version,
  host: Machine,
  seed?: Machine,
): Promise<Instance> {
  const [execPath, ...execArgv] = [...inNamespace(host.namespace), process.execPath]
  const program = new URL('./upgrading-program.js', import.meta.url)
  const child = fork(program, [library], {
    execPath,
    execArgv,
    env: { ...process.env, ...env },
    serialization: 'advanced',
  })
  killAtExit(child)
  t.after(() => kill(child))
  const instance = new Calls<UpgradingFunctions>(child, host.ip)
  await instance.ready
  await instance.call('start', {
    ...LOAD_TOLERANT,
    ...options,
    nodeName: host.ip,
    ...(seed && { seeds: [seed.ip] }),
  })
  return instance
}

/** Waits until each instance has got a new response from every instance. */
async function allCallAll(instances: readonly Instance[]): Promise<void> {
  for (const instance of instances) await instance.call('responders', true)
  for (const instance of instances)
    await eventually(
      'all respond',
      async () => (await instance.call('responders', false)) === instances.length,
    )
}

test('a cluster without keys is upgraded and then encrypted, and no call fails', {
  skip: withoutNamespaces || withoutReleased,
}, async (t) => {
  const previous = { library: releasedLibrary() }
  const network = new VirtualNetwork(t)
  const hosts = [network.add(), network.add(), network.add()]
  const instances = [await startInstance(t, previous, hosts[0])]
  for (const host of hosts.slice(1)) instances.push(await startInstance(t, previous, host, hosts[0]))
  await allCallAll(instances)

  async function rollOut(version: Version): Promise<void> {
    for (const [i, host] of hosts.entries()) {
      const { calls, failures } = await instances[i].call('stop')
      t.diagnostic(`${host.ip}: ${failures.length} of ${calls} calls failed`)
      assert.deepEqual(failures, [])
      instances[i] = await startInstance(t, version, host, hosts[(i + 1) % hosts.length])
      await allCallAll(instances)
    }
  }

  const current = { library: DEFAULT_LIBRARY }
  await assert.rejects(startInstance(t, current, network.add(), hosts[0]), /upgrade.*trustedNetwork: true/)
  const trusting = { ...current, options: { trustedNetwork: true } }
  await rollOut(trusting)

  for (const change of [
    { encryptionKeys: [KEY], verifyIncoming: false, verifyOutgoing: false },
    { verifyOutgoing: true },
    { verifyIncoming: true },
  ]) {
    await Promise.all(instances.map((instance) => instance.call('setLocal', change)))
    await allCallAll(instances)
  }
  await rollOut({ ...current, env: { FOLKMOOT_KEY: KEY } })

  await assert.rejects(startInstance(t, trusting, network.add(), hosts[0]), { code: 'ERR_JOIN_REFUSED' })
  for (const { failures } of await Promise.all(instances.map((instance) => instance.call('stop'))))
    assert.deepEqual(failures, [])
})
