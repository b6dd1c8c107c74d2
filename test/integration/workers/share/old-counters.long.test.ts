/**
 * Counters that cross a thread, a process or the wire keep working when they pass 32 bits. Those in
 * `COUNTERS` start just below that limit, in a copy of the build. The others have tests of their own:
 *
 *     queries, joins, ping readers (24 bits)   share/call-ids
 *     requests of links                        unit/links/sending/request, unit/util/id-map
 *     versions and checks of subscriptions     unit/links/frames/serial-numbers
 *     the clock of deadlines                   simulator/links/deadlines
 *     sequence numbers of pings                unit/detector/pings
 *     instances of a row of the member table   unit/detector/probe/probe-list
 *     heartbeats of the main thread            unit/detector/main-thread-watchdog
 *     incarnations                             unit/gossip/membership/membership
 *     generations of processes                 unit/gossip/membership/restarts
 *     numbers and Lamport times of events      unit/gossip/events/event-repair.faulty-peer, cluster/malformed/state
 *     buckets of histograms                    unit/util/histogram
 */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import type { ClusterOptions } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, folderOf, LOAD_TOLERANT } from '../../../support/local.ts'
import { installBuild, shareFolder } from '../../../support/processes/sharing-process.ts'
import { freeAddress } from './local-members.ts'

const OLD = 2 ** 32 - 2
const ROUNDS = 4
const PATIENT = { timeout: 60_000 }

/** The first value of each counter, by its module. Dialled streams count down. */
const COUNTERS: Record<string, Record<string, number | string>> = {
  'src/agent/clients/subscriptions': { '#lastQueryId': `${OLD}n` },
  'src/agent/rpc/client': { '#lastSeq': OLD },
  'src/dispatch/delivery/delivery': { '#sent': OLD, '#handled': OLD },
  'src/dispatch/delivery/mirror-updates': { '#sent': OLD + 1, '#applied': OLD + 1 },
  'src/dispatch/files/file-requests': { '#last': OLD },
  'src/dispatch/files/keyring': { '#number': OLD },
  'src/dispatch/queries/outgoing-queries': { '#lastId': OLD },
  'src/gossip/events/event-repair': { '#lastPoll': OLD + 1 },
  'src/gossip/failure/watch-connections': { '#dialled': -OLD - 1 },
  'src/gossip/join/dns-lookups': { '#lastId': OLD },
  'src/gossip/join/join-pings': { '#lastId': OLD + 1 },
  'src/gossip/outbox': { lastEvent: OLD },
  'src/gossip/streams/tcp-streams': { '#dialled': -OLD },
  'src/links/connection/dialer': { '#lastStream': -OLD - 1 },
  'src/links/connection/noise': { '#count': OLD },
  'src/links/receiving/topic-announcer': { '#overdueFrames': OLD + 2 },
  'src/links/sending/outbound-link': { '#overdueFrames': OLD + 2 },
  'workers/main-thread/worker-thread': { '#lastId': OLD },
  'workers/network/tcp-server': { '#accepted': OLD },
  'workers/runtime/actor-runtime': { '#lastId': OLD },
  // The numbers of a process's calls begin at its index times 2^24.
  'workers/share/host': { '#lastId': 2 ** 8 },
  'workers/share/host-connection': { '#lastId': OLD },
}

function installOldBuild(directory: string): void {
  installBuild(directory)
  for (const [module, counters] of Object.entries(COUNTERS)) {
    const file = join(directory, `${module}.js`)
    for (const [name, first] of Object.entries(counters)) {
      const parts = readFileSync(file, 'utf8').split(new RegExp(`^\\t${name} = \\w+;`, 'm'))
      assert.equal(parts.length, 2, `${module} declares ${name} once`)
      writeFileSync(file, parts.join(`${name} = ${first};`))
    }
  }
}

test('members, shares and clients work while their counters pass 32 bits', {
  timeout: 120_000,
}, async (t) => {
  const started: { shutdown(): Promise<void> }[] = []
  // Before the build is removed.
  t.after(async () => {
    for (const one of started.reverse()) await one.shutdown()
  })
  const directory = folderOf(t)
  installOldBuild(directory)
  const load = (entry: string) => import(pathToFileURL(join(directory, 'src', entry, 'index.js')).href)
  const { Cluster }: typeof import('folkmoot') = await load('')
  const { serveAgent }: typeof import('folkmoot/agent') = await load('agent/service')
  const { connect }: typeof import('folkmoot/client') = await load('client')
  const keyOf = (byte: number) => Buffer.alloc(32, byte).toString('base64')
  const start = async (options: ClusterOptions) => {
    const common = { bind: '127.0.0.1:0', encryptionKeys: [keyOf(0)], queryTimeoutMult: 100 }
    const cluster = await Cluster.create({ ...LOAD_TOLERANT, ...common, ...options })
    started.push(cluster)
    return cluster
  }
  const tagsFile = join(directory, 'tags')
  const peer = await start({ nodeName: 'peer', threads: 'per-actor', tagsFile })
  const shared = { nodeName: 'web', share: shareFolder(t) }
  const [host, attached] = [await start(shared), await start(shared)]
  const agent = await serveAgent(peer, { address: '127.0.0.1:0' })
  started.push({ shutdown: () => agent.close() })
  const client = await connect(agent.address)
  started.push(client)
  client.on('query', (query) => query.respond(query.text()))
  const heard: unknown[] = []
  attached.on('user-event', (event) => heard.push(event.json()))
  attached.subscribe('echo', ({ payload }) => payload)

  const rounds = Array.from({ length: ROUNDS }, (_, i) => i + 1)
  for (const round of rounds) {
    await attached.join([addressOf(peer).replace('127.0.0.1', 'localhost')])
    await client.userEvent('round', round)
    const tags = { round: String(round) }
    await peer.setTags(tags)
    assert.deepEqual(JSON.parse(readFileSync(tagsFile, 'utf8')), tags)
    await attached.waitFor({ tags }, 1)
    const { answers } = await attached.query('echo', round, { nodes: ['peer'], ...PATIENT }).finished
    const reply = await peer.request({ name: 'web', process: attached.processId }, 'echo', round, PATIENT)
    assert.deepEqual([answers[0].json(), reply.json()], [round, round])
    await host.keys.install(keyOf(round))
  }
  await eventually('all events', () => heard.length >= ROUNDS)
  assert.deepEqual(heard, rounds)
  for (const one of [peer, host]) {
    await eventually('a watch connection', async () => (await one.stats()).gossip.watched === 1)
    const { detector, gossip } = await one.stats()
    assert.deepEqual(
      Object.keys({ ...detector, ...gossip }).filter((name) => /malformed/.test(name)),
      [],
    )
  }
  // A skipped message is announced with the count of `overdue` frames.
  const losses: unknown[] = []
  peer.on('messages-lost', (loss) => losses.push(loss))
  await eventually('the topics', async () => (await attached.subscribers('late')).unreachable.length === 0)
  await attached.publish('late', 'skipped')
  const late = new Promise((resolve) => peer.subscribe('late', (message) => resolve(message.text())))
  await attached.publish('late', 'sent', { name: 'peer' })
  assert.deepEqual([await late, losses], ['sent', []])
  // A reconnect begins with a ping that has the number of its stream.
  const apart = { threads: 'none', gossipToTheDeadTime: 0, reconnectInterval: 200, rejoin: false } as const
  const stays = await start({ ...apart, nodeName: 'stays' })
  const fails = await start({ ...apart, nodeName: 'fails', bind: await freeAddress() })
  const bind = addressOf(fails)
  for (const _ of rounds) await stays.join([bind])
  await eventually('a watch connection', async () => (await stays.stats()).gossip.watched === 1)
  await fails.shutdown()
  await stays.waitFor({ name: 'fails', status: 'failed' }, 1)
  const successor = await start({ ...apart, nodeName: 'fails', bind })
  await eventually('the reconnect', () => successor.member('stays'))

  assert.equal((await peer.drain()).how, 'done')
  await attached.waitFor({ name: 'peer', status: 'left' }, 1)
})
