/**
 * An operation gives the complete answer or an error. An answer is complete if it covers every
 * server that ran during the whole call, and whose member the caller listed as alive during all of it.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { MemoryNetwork } from 'folkmoot'
import type { Server } from 'socket.io'
import { eventually } from '../../support/eventually.ts'
import { scaled } from '../../support/scale.ts'
import { Deployment, serverCount, TIMEOUT_MS, users } from './local-servers.ts'

/** Members on a network in which `cut` loses all traffic of an address, and `blocked` only its streams. */
function networkOf(t: TestContext) {
  const deployment = new Deployment(t)
  const [cut, blocked] = [new Set<string>(), new Set<string>()]
  const network = new MemoryNetwork({
    fate: ({ from, to, carrier }) =>
      [from, to].some((ip) => cut.has(ip) || (blocked.has(ip) && carrier !== 'packet')) ? 'lost' : 2,
  })
  const start = async (ip: string, user: string, requestsTimeout = TIMEOUT_MS, seeds = ['10.0.0.1']) => {
    const timing = { probeInterval: 200, probeTimeout: 100, suspicionMult: 4, reconnectInterval: 300 }
    const options = {
      ...timing,
      nodeName: ip,
      transport: network.transport(ip),
      seeds: seeds.filter((seed) => seed !== ip),
    }
    const { cluster, adapter } = await deployment.member(options)
    const { io, client } = await deployment.serve({ adapter: await adapter({ requestsTimeout }) })
    io.on('who', (ack) => ack(user))
    await client(user)
    return { ip, user, cluster, io }
  }
  return { deployment, cut, blocked, start }
}

const OPERATIONS: Record<string, (io: Server, own: string) => Promise<string[]>> = {
  fetchSockets: (io) => users(io),
  serverSideEmitWithAck: async (io, own) => [own, ...(await io.serverSideEmitWithAck('who'))],
  emitWithAck: (io) => io.timeout(600).emitWithAck('ask'),
}

test('gives complete answers or errors through crashes, quick restarts, partitions and closing servers', async (t) => {
  const { cut, start } = networkOf(t)
  const ips = ['10.0.0.1', '10.0.0.2', '10.0.0.3']
  type Running = Awaited<ReturnType<typeof start>>
  const running = new Set<Running>()
  let generation = 0
  const launch = async (ip: string, seeds = ips) => {
    const server = await start(ip, `${ip}#${++generation}`, 600, seeds)
    running.add(server)
    return server
  }
  const servers: Running[] = []
  for (const [i, ip] of ips.entries()) servers.push(await launch(ip, ips.slice(0, i)))

  const wrong: string[] = []
  const counts = { answers: 0, errors: 0 }
  const ask = async (caller: Running, name: string): Promise<void> => {
    const isListed = ({ ip }: Running) => caller.cluster.member(ip)?.status === 'alive'
    const due = new Set([...running].filter(isListed))
    const onFailed = ({ members }: { members: readonly { name: string }[] }) => {
      for (const server of due) if (members.some(({ name }) => name === server.ip)) due.delete(server)
    }
    caller.cluster.setMaxListeners(0).on('member-failed', onFailed)
    const answer = await OPERATIONS[name](caller.io, caller.user).catch(() => undefined)
    caller.cluster.off('member-failed', onFailed)
    counts[answer === undefined ? 'errors' : 'answers'] += 1
    if (answer === undefined || caller.cluster.state === 'shutdown') return
    const lacks = [...due].some(
      (server) => running.has(server) && isListed(server) && !answer.includes(server.user),
    )
    if (lacks || new Set(answer).size < answer.length) wrong.push(`${name} of ${caller.user}: ${answer}`)
  }
  const calls: Promise<void>[] = []
  const callers = new Set(servers)
  const traffic = setInterval(() => {
    for (const caller of new Set([...running, ...callers]))
      calls.push(...Object.keys(OPERATIONS).map((name) => ask(caller, name)))
  }, 60)
  t.after(() => clearInterval(traffic))

  const isFailed = (victim: Running) =>
    eventually('the failure', () =>
      servers.every((other) => other === victim || other.cluster.member(victim.ip)?.status !== 'alive'),
    )
  const crash = async (victim: Running) => {
    running.delete(victim)
    callers.delete(victim)
    cut.add(victim.ip)
    await victim.cluster.shutdown()
    cut.delete(victim.ip)
  }
  const faults: Record<string, (victim: Running) => Promise<Running>> = {
    crash: (victim) =>
      crash(victim)
        .then(() => isFailed(victim))
        .then(() => launch(victim.ip)),
    'quick restart': (victim) => crash(victim).then(() => launch(victim.ip)),
    async 'short partition'(victim) {
      cut.add(victim.ip)
      const { errors } = counts
      await eventually('a call fails', () => counts.errors > errors, { every: 10 })
      cut.delete(victim.ip)
      return victim
    },
    async partition(victim) {
      cut.add(victim.ip)
      await isFailed(victim)
      cut.delete(victim.ip)
      return victim
    },
    async close(victim) {
      running.delete(victim)
      callers.add(victim)
      await victim.io.close()
      const { answers } = counts
      await eventually('further calls, also of the closed server', () => counts.answers > answers + 20, {
        every: 10,
      })
      await victim.cluster.leave()
      await crash(victim)
      return launch(victim.ip)
    },
  }
  for (let round = 0; round < scaled(1); round++) {
    for (const [i, [name, fault]] of Object.entries(faults).entries()) {
      const at = (round + i) % servers.length
      servers[at] = await fault(servers[at])
      for (const { io } of servers)
        await eventually(
          `all users after the ${name}`,
          async () => (await users(io).catch(() => [])).length === 3,
        )
    }
  }
  clearInterval(traffic)
  await Promise.all(calls)
  t.diagnostic(JSON.stringify(counts))
  assert.deepEqual(wrong, [])
})

test('lists the users of a returning member at the first resync after a partition', async (t) => {
  const { cut, start } = networkOf(t)
  const servers = [await start('10.0.0.1', 'ann'), await start('10.0.0.2', 'bob')]
  cut.add('10.0.0.2')
  for (const { cluster } of servers)
    await eventually('the failure', () => cluster.members({ status: 'alive' }).length === 1)
  const lists = servers.map(
    ({ cluster, io }) =>
      new Promise((resolve) =>
        cluster.on('resync', ({ causes }) => causes.includes('member-join') && resolve(users(io))),
      ),
  )
  cut.clear()
  assert.deepEqual(await Promise.all(lists), [
    ['ann', 'bob'],
    ['ann', 'bob'],
  ])
})

test('fails while a live member accepts no connection, and names it', async (t) => {
  const { deployment, blocked, start } = networkOf(t)
  const ann = await start('10.0.0.1', 'ann', 3_000)
  const joined = once(ann.cluster, 'member-join')
  const starting = start('10.0.0.2', 'bob')
  await joined
  blocked.add('10.0.0.2')
  await assert.rejects(users(ann.io), /timeout reached: missing 1 responses, from 10.0.0.2/)
  blocked.clear()
  await starting
  await eventually(
    () => `both users: ${deployment.warnings}`,
    async () => (await users(ann.io).catch(() => [])).length === 2,
  )
})

test('completes a local broadcast while a new member accepts no connection', async (t) => {
  const { blocked, start } = networkOf(t)
  const ann = await start('10.0.0.1', 'ann')
  const joined = once(ann.cluster, 'member-join')
  const starting = start('10.0.0.2', 'bob')
  await joined
  blocked.add('10.0.0.2')
  let isListed = false
  const count = serverCount(ann.io).then(() => {
    isListed = true
  })
  // Without a client in the room, nothing but a wait for the other member can delay it.
  const results = [await ann.io.local.to('nobody').timeout(TIMEOUT_MS).emitWithAck('ask'), isListed]
  results.push(await ann.io.local.timeout(TIMEOUT_MS).emitWithAck('ask'))
  blocked.clear()
  await Promise.all([count, starting])
  assert.deepEqual(results, [[], false, ['ann']])
  await eventually('both servers are counted', async () => (await serverCount(ann.io)) === 2)
})

test('gives complete answers during and after io.close(), and errors after the member has left', async (t) => {
  const deployment = new Deployment(t)
  const [closing, staying] = [await deployment.server(), await deployment.server()]
  const answers: string[][] = []
  closing.io.on('connection', (socket) =>
    socket.on('disconnect', async () => answers.push(await users(closing.io.in(socket.data.user)))),
  )
  for (const { client } of [closing, staying]) for (const user of ['ann', 'bob']) await client(user)
  await closing.io.close()
  assert.deepEqual(answers, [['ann'], ['bob']])
  assert.deepEqual(await users(closing.io), ['ann', 'bob'])
  await closing.cluster.leave()
  await assert.rejects(users(closing.io), /the member has left/)
  await closing.cluster.shutdown()
  await assert.rejects(closing.io.serverSideEmitWithAck('who'), { code: 'ERR_CLUSTER_CLOSED' })
})

test('stops waiting for a server whose member leaves, and does not wait for one that starts', async (t) => {
  const deployment = new Deployment(t)
  const [one, two] = [await deployment.server(), await deployment.server()]
  const isAsked = new Promise((resolve) => two.io.on('who', resolve))
  const pending = one.io.serverSideEmitWithAck('who')
  await isAsked
  await deployment.server()
  await two.cluster.leave()
  assert.deepEqual(await pending, [])
})
