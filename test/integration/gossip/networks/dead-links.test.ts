/** Links whose connection dies without a FIN or a reset. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { LOAD_TOLERANT } from '../../../support/local.ts'
import {
  inNamespace,
  NetworkNamespace,
  withoutNamespaces,
} from '../../../support/networks/virtual-network.ts'
import { FLOODED, MessagingProcess } from '../../../support/processes/messaging-process.ts'

const [CALLER, SERVER] = ['10.77.0.1', '10.77.0.2']
const PORT = 7946
const optionsOf = (nodeName: string, ip: string) => ({ ...LOAD_TOLERANT, nodeName, bind: `${ip}:${PORT}` })

/** A host with its address, and a process that has not started its member yet. */
function hostAt(t: TestContext, ip: string) {
  const network = new NetworkNamespace(t)
  network.configure(`addr add ${ip}/32 dev lo`)
  const member = new MessagingProcess(undefined, network.namespace)
  t.after(() => member.kill())
  const run = (command: string[], input = '') => {
    const [program, ...args] = [...inNamespace(network.namespace), ...command]
    return execFileSync(program, args, { encoding: 'utf8', input })
  }
  return { network, member, run }
}

function connect(one: NetworkNamespace, other: NetworkNamespace): void {
  one.connect(other)
  for (const end of [one, other]) end.configure('route add 10.77.0.0/24 dev eth0')
}

async function callerAndServer(t: TestContext) {
  const [caller, server] = [hostAt(t, CALLER), hostAt(t, SERVER)]
  connect(caller.network, server.network)
  const seed = await caller.member.start(optionsOf('caller', CALLER))
  await server.member.start({ ...optionsOf('server', SERVER), tags: FLOODED }, seed)
  await caller.member.call('connect', 'server')
  return { caller, server, seed }
}

describe('a link is replaced', { skip: withoutNamespaces, concurrency: true }, () => {
  test('after a firewall has forgotten its connection', async (t) => {
    const { caller, server } = await callerAndServer(t)
    assert.ok(await caller.member.call('request', 'server', 'echo', 200_000, 60_000))
    // The link is the connection that has carried the large request. A larger one would move it to another.
    const sockets = caller.run(['ss', '-HOtni', 'state', 'established', `dport = :${PORT}`])
    const port = /:(\d+) .*bytes_sent:\d{6}/.exec(sockets)?.[1]
    const chain = `chain c { type filter hook input priority 0; tcp sport ${port} drop; }`
    server.run(['nft', '-f', '-'], `table inet t { ${chain}; }`)
    const request = () => caller.member.call('request', 'server', 'echo', 0, 1_000)
    assert.equal(await request(), false)
    await eventually('a request is answered', request)
    assert.equal((await caller.member.call('counts')).failures, 0)
  })

  test('after its host has restarted at the same address', async (t) => {
    const next = hostAt(t, SERVER)
    const { caller, server, seed } = await callerAndServer(t)
    const pending = caller.member.call('request', 'server', 'hold', 0, 600_000)
    let isAnswered: boolean | undefined
    pending.then(
      (result) => (isAnswered = result),
      () => undefined,
    )
    await eventually('the handler runs', async () => (await server.member.call('counts')).held === 1)
    // The request must be confirmed, or the next `sync` would meet the reset of the new host.
    await caller.member.call('connect', 'server')
    caller.network.configure('link del eth0')
    await server.member.kill()
    connect(caller.network, next.network)
    await next.member.start({ ...optionsOf('server', SERVER), tags: FLOODED }, seed)
    await eventually('the pending request fails', () => isAnswered === false)
    await caller.member.call('flood', 1, 1)
    await eventually(
      'the next message arrives',
      async () => (await next.member.call('counts')).received === 1,
    )
  })
})
