/**
 * Host names as machines have them: a name server that never answers questions for IPv6, and a
 * hosts file with 127.0.1.1 for the machine itself.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import {
  inNamespace,
  type NetworkNamespace,
  VirtualNetwork,
  withoutNamespaces,
} from '../../../support/networks/virtual-network.ts'
import { kill, killAtExit } from '../../../support/processes/child-process.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { listsExactly } from '../../../support/processes/test-member.ts'

const NAME_SERVER = join(import.meta.dirname, '..', '..', '..', 'support', 'networks', 'ipv4-name-server.js')

/** Starts the name server on this host. It gives this address for every name. */
async function serveNames(
  t: TestContext,
  { namespace, ip }: NetworkNamespace,
  answer: string,
): Promise<void> {
  const [command, ...args] = [...inNamespace(namespace), process.execPath, NAME_SERVER, ip, answer]
  const server = spawn(command, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  killAtExit(server)
  t.after(() => kill(server))
  await once(server.stdout, 'data')
  server.stdout.resume()
}

describe('host names', { concurrency: 2, skip: withoutNamespaces || withoutSerf }, () => {
  test('of seeds are found although no question for IPv6 is answered', async (t) => {
    const network = new VirtualNetwork(t)
    const hosts = [network.add(), network.add(), network.add()]
    const [seed, library, agent] = hosts
    await serveNames(t, seed, seed.ip)
    for (const host of hosts) host.write('resolv.conf', `nameserver ${seed.ip}\n`)
    const [real, member] = await Promise.all([
      SerfAgent.run(t, { name: 'real', namespace: seed.namespace }),
      MemberProcess.start(t, { nodeName: 'member', namespace: library.namespace, threads: 'none' }),
    ])
    await member.join(['seed.example'])
    const flags = ['-join=seed.example']
    const ours = await SerfAgent.run(t, {
      program: 'folkmoot',
      name: 'ours',
      namespace: agent.namespace,
      flags,
    })
    for (const one of [real, member, ours])
      await listsExactly(one, `member ${library.ip} alive`, `ours ${agent.ip} alive`, `real ${seed.ip} alive`)
  })

  test('of the machine itself are not advertised as 127.0.1.1', async (t) => {
    const network = new VirtualNetwork(t)
    const [one, two, three] = [network.add(), network.add(), network.add()]
    one.write('hosts', '127.0.0.1 localhost\n127.0.1.1 w1.example.org w1\n')
    two.write('hosts', `127.0.0.1 localhost\n127.0.1.1 w2\n${two.ip} w2\n`)
    three.write('hosts', '127.0.0.1 localhost\n127.0.1.1 w3\n')
    const start = (nodeName: string, { namespace }: NetworkNamespace) =>
      MemberProcess.start(t, { nodeName, namespace, threads: 'none', advertise: nodeName })
    const [w1, w2] = await Promise.all([start('w1', one), start('w2', two)])
    await w1.join([two.ip])
    const flags = ['-advertise=w3', `-join=${one.ip}`]
    const w3 = await SerfAgent.run(t, { program: 'folkmoot', name: 'w3', namespace: three.namespace, flags })
    for (const member of [w1, w2, w3])
      await listsExactly(member, `w1 ${one.ip} alive`, `w2 ${two.ip} alive`, `w3 ${three.ip} alive`)
    assert.ok(
      w1.log.some(({ text }) => /other hosts cannot reach 127\.0\.1\.1, which w1 resolves to/.test(text)),
    )
    assert.match(w3.output, /127\.0\.1\.1, which w3 resolves to/)
  })
})
