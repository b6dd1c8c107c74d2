/**
 * An attached process cannot tell that it is attached. The table plays every method, property and
 * event of `Cluster` against a member of its own, an attached process, and a process that attached
 * after a hand-over. Each `shared` and `afterHandOver` in it is a difference that
 * docs/guide/shared-member.md lists.
 */
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { mkdirSync, readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import {
  Cluster,
  type ClusterEvents,
  type ConflictLost,
  type HostStall,
  type OwnersChanged,
  type Subscriber,
  sockets,
  type Transport,
  typed,
} from 'folkmoot'
import { INTERNALS } from '../../../../src/cluster/internals.ts'
import { checkout } from '../../../support/checkout.ts'
import { eventually } from '../../../support/eventually.ts'
import { addressOf } from '../../../support/local.ts'
import {
  aloneScene,
  endingScene,
  joinedScene,
  KINDS,
  type Kind,
  type Scene,
  STALL_MS,
  type Stage,
  SUBJECT,
  stageOf,
} from './api-scenes.ts'
import { freeAddress, startLocal } from './local-members.ts'

const [KEY, OTHER_KEY] = [1, 2].map((byte) => Buffer.alloc(32, byte).toString('base64'))
const HANDLERS = join(import.meta.dirname, '../../../support/programs/handlers.js')
/** No test waits for it: queries end with their last response. */
const QUERY_TIMEOUT_MS = 60_000

interface Row {
  play(stage: Stage): unknown
  expected: unknown
  /** The result with `share`, and after a hand-over, if it differs. */
  shared?: unknown
  afterHandOver?: unknown
  /**
   * By default the subject has joined a peer, and rows share that scene. `ending`: the same, with a
   * subject that the row may end. `alone`: rows share a subject that has not joined. `new`: no other
   * row uses the subject, which has not joined.
   */
  scene?: 'ending' | 'alone' | 'new'
}

const nameOf = (cluster: Cluster) => cluster.localMember().name
const names = (members: readonly { name: string }[]) => members.map(({ name }) => name)

/** The first event of a type that `cause` leads to and that `isWanted` accepts. */
async function eventOf<Type extends keyof ClusterEvents>(
  cluster: EventEmitter,
  type: Type,
  cause: () => unknown,
  isWanted: (event: ClusterEvents[Type][0]) => boolean = () => true,
): Promise<ClusterEvents[Type][0]> {
  const events: ClusterEvents[Type][0][] = []
  const listener = (event: ClusterEvents[Type][0]) => void events.push(event)
  cluster.on(type, listener)
  try {
    await cause()
    return await eventually(`the event ${type}`, () => events.find(isWanted), { every: 10 })
  } finally {
    cluster.off(type, listener)
  }
}

/** A row in which a visitor joins, and then `cause` leads to a member event about it. */
function memberEvent(
  type: 'member-join' | 'member-leave' | 'member-failed' | 'member-update' | 'member-reap',
  cause: (other: Cluster, cluster: Cluster) => unknown,
  status: string,
): Row {
  return {
    play: async ({ cluster, visitor }) => {
      let name = ''
      const joinAndCause = async () => {
        const other = await visitor()
        name = nameOf(other)
        await cause(other, cluster)
      }
      const { members } = await eventOf(cluster, type, joinAndCause, (event) =>
        names(event.members).includes(name),
      )
      return members.find((member) => member.name === name)?.status
    },
    expected: status,
  }
}

/** Ends a member without a leave, once `cluster` watches it, and waits for its failure. */
async function fail(other: Cluster, cluster: Cluster): Promise<void> {
  const name = nameOf(other)
  const others = cluster.members({ status: 'alive' }).length - 1
  await eventually('it is watched', async () => (await cluster.stats()).gossip.watched === others)
  await other.shutdown()
  await eventually('its failure', () => cluster.member(name)?.status === 'failed')
}

/** The state of the subject, and whether its member is still in the cluster. */
async function afterEnd({ cluster, peer, subject }: Scene): Promise<string[]> {
  const hasLeft = (await peer.history(subject)).at(-1)?.change === 'left'
  const socket = connect(peer.member(subject)?.port ?? 0, '127.0.0.1')
  const isListening = await once(socket, 'connect').then(
    () => true,
    () => false,
  )
  socket.destroy()
  return [cluster.state, isListening && !hasLeft ? 'stays' : 'gone']
}

let blocking: Promise<void> | undefined

/** Blocks the event loop once for all subjects of a row. */
function block(ms: number): Promise<void> {
  blocking ??= setImmediate().then(() => {
    blocking = undefined
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
  })
  return blocking
}

const stall = (type: 'host-stall' | 'host-recovered'): Row => ({
  play: async ({ cluster }) => {
    const events: HostStall[] = []
    cluster.on(type, (event) => events.push(event))
    // On a busy machine the block can fall into a stall that was reported already.
    const blockAndLook = async () => events.at(0) ?? (await block(2 * STALL_MS).then(() => undefined))
    const { action, stalledFor } = await eventually(`the event ${type}`, blockAndLook, {
      every: 2 * STALL_MS,
    })
    return [action, stalledFor > 0]
  },
  expected: ['report', true],
})

/** Sends everything except packets and stream data that contain `text`. */
function losing(text: string): Transport {
  const isLost = (bytes: Uint8Array) => Buffer.from(bytes).includes(text)
  return {
    packets: (events) => {
      const udp = sockets.packets(events)
      return {
        bind: (ip, port) => udp.bind(ip, port),
        send: (packet, ...rest) => void (isLost(packet) || udp.send(packet, ...rest)),
        close: () => udp.close(),
      }
    },
    streams: (events) => {
      const tcp = sockets.streams(events)
      const write = tcp.write.bind(tcp)
      tcp.write = (stream, bytes) => (isLost(bytes) ? tcp.end(stream) : write(stream, bytes))
      return tcp
    },
  }
}

type ApiName = Exclude<keyof Cluster, keyof EventEmitter | symbol> | 'Symbol.asyncDispose'

const API: Record<ApiName, Row> = {
  state: { play: ({ cluster }) => cluster.state, expected: 'alive' },
  connection: { play: ({ cluster }) => cluster.connection, expected: 'joined' },
  memberCount: { play: ({ cluster }) => cluster.memberCount - cluster.members().length, expected: 0 },
  members: { play: ({ cluster }) => names(cluster.members({ ready: true })), expected: ['peer', SUBJECT] },
  member: { play: ({ cluster }) => cluster.member('peer')?.tags.role, expected: 'db' },
  localMember: {
    play: ({ cluster, peer }) => [
      cluster.localMember().name,
      cluster.localMember().port === peer.member(nameOf(cluster))?.port,
    ],
    expected: [SUBJECT, true],
  },
  owner: {
    play: ({ cluster, peer }) =>
      [...'abcdefgh'].every(
        (key) => cluster.owner(key, { tags: {} })?.name === peer.owner(key, { tags: {} })?.name,
      ),
    expected: true,
  },
  owners: {
    play: ({ cluster }) => names(cluster.owners('a', 3, { tags: {} })).sort(),
    expected: ['peer', SUBJECT],
  },
  waitForJoin: { play: ({ cluster }) => cluster.waitForJoin(), expected: 'joined' },
  pick: {
    play: ({ cluster }) => [cluster.pick({ tags: {} })?.name, cluster.pick({ tags: {} })?.name].sort(),
    expected: ['peer', SUBJECT],
  },
  waitFor: { play: async ({ cluster }) => names(await cluster.waitFor({}, 2)), expected: ['peer', SUBJECT] },
  userEvent: {
    play: async ({ cluster, peer }) => {
      const event = await eventOf(peer, 'user-event', () => cluster.userEvent('deploy', '1.2.3'))
      const { code } = await cluster.userEvent('long', 'x'.repeat(1_000)).catch((error) => error)
      return [event.name, event.text(), event.source, code]
    },
    expected: ['deploy', '1.2.3', SUBJECT, 'ERR_EVENT_TOO_LARGE'],
  },
  query: {
    play: async ({ cluster, peer }) => {
      peer.once('query', (query) => query.respond(`${query.source} ${query.text()}`))
      const options = { nodes: ['peer'], timeout: QUERY_TIMEOUT_MS }
      const { how, answers } = await cluster.query('who', 'asks', options).finished
      const { code } = await cluster
        .query('who', '', { tags: { role: '(' } })
        .finished.catch((error) => error)
      return [how, answers.map((answer) => answer.text()), code]
    },
    expected: ['answered', [`${SUBJECT} asks`], 'ERR_INVALID_ARGUMENT'],
  },
  subscribe: {
    play: async ({ cluster, peer }) => {
      const subscription = cluster.subscribe('who', ({ source }) => source)
      await subscription.ready
      const reply = await peer.request(nameOf(cluster), 'who', '', { timeout: QUERY_TIMEOUT_MS })
      subscription.close()
      return [reply.from, reply.text()]
    },
    expected: [SUBJECT, 'peer'],
  },
  messages: {
    play: async ({ cluster, peer }) => {
      const messages = cluster.messages('orders', { prefix: 'eu.' })
      await messages.ready
      for (const subject of ['us.1', 'eu.2'])
        await peer.publish('orders', '', { subject, name: nameOf(cluster) })
      for await (const { subject } of messages) return subject
      return undefined
    },
    expected: 'eu.2',
  },
  publish: {
    play: async ({ cluster, peer }) => {
      const received: string[] = []
      for (const one of [cluster, peer])
        await one.subscribe('news', ({ source }) => received.push(source)).ready
      await cluster.publish('news')
      return eventually('both messages', () => received.length === 2 && received)
    },
    expected: [SUBJECT, SUBJECT],
  },
  request: {
    play: async ({ cluster, peer }) => {
      peer.subscribe('echo', ({ payload }) => payload)
      return (await cluster.request('peer', 'echo', 'x', { timeout: QUERY_TIMEOUT_MS })).text()
    },
    expected: 'x',
  },
  requestOwner: {
    play: async ({ cluster, peer }) => {
      peer.subscribe('owned', ({ payload }) => payload)
      const options = { tags: {}, name: 'peer', timeout: QUERY_TIMEOUT_MS }
      return (await cluster.requestOwner('key', 'owned', 'x', options)).text()
    },
    expected: 'x',
  },
  requestAny: {
    play: async ({ cluster, peer }) => {
      cluster.subscribe('job', async function* () {
        yield* ['x', 'y']
      })
      const texts: string[] = []
      for await (const part of await peer.requestAny('job', '', { stream: true, timeout: QUERY_TIMEOUT_MS }))
        texts.push(part.text())
      return texts
    },
    expected: ['x', 'y'],
  },
  subscribers: {
    play: async ({ cluster, peer }) => {
      for (const one of [cluster, peer]) await one.subscribe('listed', () => String(one.processId)).ready
      const found = await eventually('both subscribers', async () => {
        const list = await peer.subscribers('listed')
        return list.length === 2 && list
      })
      const ask = (target: Subscriber) => peer.request(target, 'listed', '', { timeout: QUERY_TIMEOUT_MS })
      return Promise.all(found.map(async (target) => (await ask(target)).json() === target.process))
    },
    expected: [true, true],
  },
  warmUp: {
    play: async ({ cluster }) => {
      await cluster.warmUp({ name: 'peer', timeout: QUERY_TIMEOUT_MS })
      return eventually('a direct link', () =>
        cluster.links().some(({ direction, path }) => direction === 'outbound' && path === 'direct'),
      )
    },
    expected: true,
  },
  links: {
    play: async ({ cluster }) => {
      await cluster.request('peer', 'nothing', '', { timeout: QUERY_TIMEOUT_MS }).catch(() => undefined)
      return cluster.links().find(({ member, direction }) => member === 'peer' && direction === 'outbound')
        ?.state
    },
    expected: 'open',
  },
  handle: {
    play: async ({ cluster, peer }) => {
      const handler = cluster.handle('query', 'echo', { module: HANDLERS })
      const { answers } = await peer.query('echo', 'x', {
        nodes: [nameOf(cluster)],
        timeout: QUERY_TIMEOUT_MS,
      }).finished
      await handler.stop()
      return answers.map((answer) => answer.text())
    },
    expected: ['query echo x thread'],
  },
  events: {
    play: async ({ cluster, peer }) => {
      const events = cluster.events({ types: ['members', 'user-event'] })
      await peer.userEvent('iterated')
      const first = await events.next()
      for await (const event of events) if (event.type === 'user-event' && event.name === 'iterated') break
      return [first.value.type, names(first.value.members).includes('peer'), (await events.next()).done]
    },
    expected: ['members', true, true],
  },
  history: {
    // Whether it begins with the join. A late ack adds a suspicion and its refutation at any time.
    play: async ({ cluster }) => {
      const first = (await cluster.history('peer')).at(0)
      return first?.change === 'alive' && first.incarnation === 1
    },
    expected: true,
    // The history and the counters start again with each host process.
    afterHandOver: false,
  },
  stats: { play: async ({ cluster }) => (await cluster.stats()).serf.members, expected: 2 },
  metrics: {
    play: async ({ cluster }) => {
      const members = (await cluster.metrics()).find(({ name }) => name === 'folkmoot.members')
      return [members?.type === 'gauge' && members.values[0].value, members?.shared]
    },
    expected: [2, undefined],
    shared: [2, true],
  },
  ping: {
    play: async ({ cluster }) => {
      const { rtt } = await eventually('an ack in time', () => cluster.ping('peer').catch(() => undefined))
      return [rtt > 0, (await cluster.ping('nobody').catch((error) => error)).code]
    },
    expected: [true, 'ERR_UNKNOWN_MEMBER'],
  },
  probe: {
    play: ({ cluster }) => eventually('a result', async () => (await cluster.probe('peer')) === 'alive'),
    expected: true,
  },
  paths: {
    play: ({ cluster }) => eventually('a probe', async () => (await cluster.paths()).at(0)?.name),
    expected: 'peer',
  },
  rtt: {
    play: async ({ cluster }) => (await eventually('an estimate', () => cluster.rtt('peer'))) > 0,
    expected: true,
  },
  coordinate: { play: async ({ cluster }) => (await cluster.coordinate())?.vector.length, expected: 8 },
  coordinates: {
    play: ({ cluster }) => eventually('a coordinate', async () => (await cluster.coordinates()).has('peer')),
    expected: true,
  },
  nearest: {
    play: ({ cluster }) =>
      eventually('a coordinate', async () => (await cluster.nearest()).at(0)?.member.name),
    expected: 'peer',
  },
  keys: {
    play: async ({ cluster: { keys }, peer }) => {
      const useLocally = (encryptionKeys: string[]) =>
        Promise.all([keys, peer.keys].map((one) => one.setLocal({ encryptionKeys })))
      await useLocally([KEY])
      try {
        const before = await keys.fingerprints()
        await keys.install(OTHER_KEY)
        await keys.use(OTHER_KEY)
        await keys.remove(KEY)
        const listed = { ...(await keys.list()).keys }
        const { removed } = await keys.rotate(KEY, { grace: 0 })
        return [listed, removed, (await keys.fingerprints()).join() === before.join()]
      } finally {
        await useLocally([])
      }
    },
    expected: [{ [OTHER_KEY]: 2 }, 1, true],
  },
  setTags: {
    play: async ({ cluster, peer }) => {
      await cluster.setTags({ role: 'api', zone: 'b' })
      await peer.waitFor({ tags: { zone: 'b' } }, 1)
      const { code } = await cluster.setTags({ role: 'x'.repeat(600) }).catch((error) => error)
      return [{ ...cluster.localMember().tags }, code]
    },
    expected: [{ role: 'api', zone: 'b' }, 'ERR_TAGS_TOO_LARGE'],
    shared: [{ role: 'web,api', zone: 'b' }, 'ERR_TAGS_TOO_LARGE'],
  },
  setReady: { play: ({ cluster }) => cluster.setReady(), expected: undefined },
  processId: { play: ({ cluster }) => cluster.processId > 0, expected: true },
  join: {
    play: async ({ cluster, start }) => {
      const { code } = await cluster.join([await freeAddress()]).catch((error) => error)
      const other = await start('visitor-seed')
      const { reached } = await cluster.join([addressOf(other)])
      const status = cluster.member('visitor-seed')?.status
      await other.leave()
      return [code, reached, status]
    },
    expected: ['ERR_JOIN_FAILED', 1, 'alive'],
  },
  forceLeave: {
    play: async ({ cluster, visitor }) => {
      const other = await visitor()
      const name = nameOf(other)
      await fail(other, cluster)
      const { status } = await cluster.forceLeave(name)
      return [status, (await cluster.forceLeave('nobody').catch((error) => error)).code]
    },
    expected: ['left', 'ERR_UNKNOWN_MEMBER'],
  },
  leave: {
    scene: 'ending',
    play: async (scene) => {
      const { told } = await scene.cluster.leave()
      const { code } = await scene.cluster.userEvent('late').catch((error) => error)
      return [told, code, ...(await afterEnd(scene))]
    },
    expected: [1, 'ERR_CLUSTER_LEFT', 'left', 'gone'],
    shared: [0, 'ERR_CLUSTER_LEFT', 'left', 'stays'],
  },
  drain: {
    scene: 'ending',
    play: async (scene) => {
      const { how, isPublished } = await scene.cluster.drain()
      return [how, isPublished, ...(await afterEnd(scene))]
    },
    expected: ['done', true, 'left', 'gone'],
    shared: ['done', false, 'left', 'stays'],
  },
  shutdown: {
    scene: 'ending',
    play: async (scene) => {
      await scene.cluster.shutdown()
      const { code } = await scene.cluster.stats().catch((error) => error)
      return [code, ...(await afterEnd(scene))]
    },
    expected: ['ERR_CLUSTER_CLOSED', 'shutdown', 'gone'],
    shared: ['ERR_CLUSTER_CLOSED', 'shutdown', 'stays'],
  },
  'Symbol.asyncDispose': {
    scene: 'ending',
    play: async (scene) => {
      await scene.cluster[Symbol.asyncDispose]()
      return afterEnd(scene)
    },
    expected: ['shutdown', 'gone'],
    shared: ['shutdown', 'stays'],
  },
}

const EVENTS: Record<keyof ClusterEvents, Row> = {
  'member-join': memberEvent('member-join', () => undefined, 'alive'),
  'member-update': memberEvent('member-update', (other) => other.setTags({ zone: 'b' }), 'alive'),
  'member-leave': memberEvent('member-leave', (other) => other.leave(), 'left'),
  'member-failed': memberEvent('member-failed', fail, 'failed'),
  'member-reap': memberEvent(
    'member-reap',
    async (other, cluster) => {
      const name = nameOf(other)
      await other[Symbol.asyncDispose]()
      await cluster.forceLeave(name, { prune: true })
    },
    'left',
  ),
  'member-restart': {
    play: async ({ cluster, visitor, start }) => {
      const other = await visitor()
      const [name, bind] = [nameOf(other), addressOf(other)]
      let again: Cluster | undefined
      const event = await eventOf(cluster, 'member-restart', async () => {
        await other.shutdown({ restart: true })
        again = await start(name, { bind, seeds: [addressOf(cluster)] })
      })
      return event.name === name && event.process === (await eventually('the start', () => again)).processId
    },
    expected: true,
  },
  'member-refused': {
    play: async ({ cluster, start }) =>
      (await eventOf(cluster, 'member-refused', () => start('stranger', { seeds: [addressOf(cluster)] })))
        .name,
    expected: 'stranger',
  },
  'owners-changed': {
    play: async ({ cluster, peer }) => {
      const change = () => peer.setTags({ role: 'db', owns: 'yes' })
      const hasTag = ({ members }: OwnersChanged) => members.some(({ tags }) => tags.owns === 'yes')
      return (await eventOf(cluster, 'owners-changed', change, hasTag)).type
    },
    expected: 'owners-changed',
  },
  'subscribers-changed': {
    play: async ({ cluster, peer }) => {
      await cluster.subscribers('watched')
      const change = async () => void peer.subscribe('watched', () => undefined)
      return (await eventOf(cluster, 'subscribers-changed', change, ({ topic }) => topic === 'watched')).topic
    },
    expected: 'watched',
  },
  resync: {
    play: async ({ cluster, visitor }) =>
      (await eventOf(cluster, 'resync', visitor, ({ causes }) => causes.includes('member-join'))).type,
    expected: 'resync',
  },
  'join-refused': {
    scene: 'alone',
    play: async ({ cluster, options, start }) => {
      const startSeed = () => start('seed', { bind: String(options.seeds?.[0]), label: 'another' })
      return (await eventOf(cluster, 'join-refused', startSeed)).reason
    },
    expected: 'label',
  },
  'user-event': {
    play: async ({ cluster, peer }) => {
      const send = () => peer.userEvent('received', 'x')
      const event = await eventOf(cluster, 'user-event', send, ({ name }) => name === 'received')
      // A state exchange can overtake the peer's broadcast, and Serf's format for it has no `coalesce`.
      const sendOwn = () => cluster.userEvent('own', '', { coalesce: true })
      const own = await eventOf(cluster, 'user-event', sendOwn, ({ name }) => name === 'own')
      return [event.text(), event.source, own.coalesce]
    },
    expected: ['x', 'peer', true],
  },
  'messages-lost': {
    play: async ({ cluster, visitor }) => {
      const sender = await visitor({ transport: losing('never-arrives'), compression: false })
      cluster.subscribe('lossy', () => undefined)
      await sender.waitFor({ name: nameOf(cluster) }, 1)
      const publish = () => sender.publish('lossy', 'never-arrives')
      const { source } = await eventOf(cluster, 'messages-lost', publish)
      await sender[Symbol.asyncDispose]()
      return source === nameOf(sender)
    },
    expected: true,
  },
  'events-lost': {
    play: async ({ cluster, visitor }) => {
      const sender = await visitor({ transport: losing('never-arrives'), compression: false })
      await eventOf(
        cluster,
        'user-event',
        () => sender.userEvent('first'),
        ({ name }) => name === 'first',
      )
      const { source, count } = await eventOf(cluster, 'events-lost', async () => {
        await sender.userEvent('never-arrives')
        // Until its broadcast is over, the next event would share its packets.
        await eventually('an empty queue', async () => (await sender.stats()).serf.event_queue === 0)
        await sender.userEvent('third')
      })
      return [source === nameOf(sender), count]
    },
    expected: [true, 1],
  },
  query: {
    play: async ({ cluster, peer }) => {
      const options = { nodes: [nameOf(cluster)], timeout: QUERY_TIMEOUT_MS }
      const received = once(cluster, 'query')
      const { finished } = peer.query('received', 'x', options)
      const [query] = await received
      await query.respond('first')
      const { code } = await query.respond('second').catch((error: unknown) => error)
      return [query.source, (await finished).answers.map((answer) => answer.text()), code]
    },
    expected: ['peer', ['first'], 'ERR_QUERY_ANSWERED'],
  },
  lagged: {
    play: async ({ cluster }) => {
      const events = cluster.events({ types: ['user-event'], buffer: 1 })
      const send = () => Promise.all(['a', 'b', 'c'].map((name) => cluster.userEvent(name)))
      await eventOf(cluster, 'user-event', send, ({ name }) => name === 'c')
      const { value } = await events.next()
      await events.return?.()
      return [value.type, value.count]
    },
    expected: ['lagged', 2],
  },
  'handler-failed': {
    play: async ({ cluster }) => {
      cluster.once('query', () => assert.fail('the listener is broken'))
      const ask = () => cluster.query('broken', '', { nodes: [nameOf(cluster)] }).started
      const { kind, name, reason } = await eventOf(cluster, 'handler-failed', ask)
      return [kind, name, reason]
    },
    expected: ['query', 'broken', 'threw'],
  },
  invalid: {
    play: async ({ cluster, peer }) => {
      const validate = () => ({ issues: [{ message: 'never valid' }] })
      const checked = typed(cluster, {
        events: { checked: { '~standard': { version: 1, vendor: 'test', validate } } },
      })
      checked.onEvent('checked', () => undefined)
      const { what, member } = await eventOf(cluster, 'invalid', () => peer.userEvent('checked', '1'))
      return [what, member]
    },
    expected: ['user-event', 'peer'],
  },
  'host-stall': stall('host-stall'),
  'host-recovered': stall('host-recovered'),
  'name-conflict': {
    play: async ({ cluster, start, visitor }) => {
      const name = nameOf(await visitor())
      const conflict = await eventOf(cluster, 'name-conflict', () =>
        start(name, { rejoin: { seeds: [addressOf(cluster)] }, nameConflictResolution: false }),
      )
      return [conflict.about, conflict.name === name]
    },
    expected: ['member', true],
  },
  'conflict-unresolved': {
    scene: 'alone',
    play: async ({ cluster, start }) =>
      (
        await eventOf(cluster, 'conflict-unresolved', () =>
          start(nameOf(cluster), { rejoin: { seeds: [addressOf(cluster)] }, nameConflictResolution: false }),
        )
      ).name,
    expected: SUBJECT,
  },
  connection: {
    scene: 'alone',
    play: async ({ cluster, visitor }) => {
      const other = await visitor()
      await eventually('the subject has joined', () => cluster.connection === 'joined')
      const isLoss = ({ previous }: { previous: string }) => previous === 'joined'
      const { connection } = await eventOf(cluster, 'connection', () => other.leave(), isLoss)
      return [connection, cluster.connection]
    },
    expected: ['isolated', 'isolated'],
  },
  'conflict-lost': {
    scene: 'new',
    play: async ({ cluster, peer, start }) => {
      await (await start(nameOf(cluster), { nameConflictResolution: false })).join([addressOf(peer)])
      const losses: ConflictLost[] = []
      cluster.on('conflict-lost', (event) => losses.push(event))
      // On a busy machine the vote can end without a response. Each join claims the name again.
      const claim = async () => {
        await cluster.join([addressOf(peer)]).catch(() => undefined)
        return losses.at(0)
      }
      const { votesForUs } = await eventually('the event conflict-lost', claim, { every: 500 })
      await eventually('the cluster is closed', () => cluster.state === 'shutdown')
      return votesForUs
    },
    expected: 0,
  },
  'disk-error': {
    play: async ({ cluster, options: { snapshotPath } }) => {
      // The snapshot is rewritten through this file, and each event makes it longer.
      mkdirSync(`${snapshotPath}.new`)
      const grow = () => Promise.all(Array.from({ length: 400 }, () => cluster.userEvent('grow')))
      return (await eventOf(cluster, 'disk-error', grow)).file
    },
    expected: 'snapshot',
  },
  restarted: {
    play: async ({ cluster, faults }) => {
      await eventOf(cluster, 'restarted', () => faults.inject('gossip', 'throw'))
      await cluster.userEvent('still here')
      return cluster.member('peer')?.status
    },
    expected: 'alive',
  },
  fatal: {
    scene: 'new',
    play: async ({ cluster, host, faults }) => {
      const events: string[] = []
      cluster.on('restarted', () => events.push('restarted')).on('fatal', () => events.push('fatal'))
      // It takes four crashes within a minute.
      for (let crashes = 0; crashes < 12 && host.state !== 'shutdown'; crashes++) {
        const before = events.length
        faults.inject('gossip', 'throw')
        await eventually('the crash is reported', () => events.length > before)
      }
      return [events.at(-1), cluster.state, host.state]
    },
    expected: ['fatal', 'shutdown', 'shutdown'],
    // The process that ran the member gets `fatal`, and this one takes over.
    shared: ['restarted', 'alive', 'shutdown'],
  },
}

test('the table has every method, property and event of Cluster', async (t) => {
  const cluster = await startLocal(t, { nodeName: 'listed' })
  const inherited = [...Reflect.ownKeys(new EventEmitter()), 'constructor', INTERNALS]
  const members = [cluster, Cluster.prototype, Object.getPrototypeOf(Cluster.prototype)]
    .flatMap(Reflect.ownKeys)
    .filter((key) => !inherited.includes(key))
    .map((key) => (key === Symbol.asyncDispose ? 'Symbol.asyncDispose' : String(key)))
  assert.deepEqual(Object.keys(API).sort(), members.sort())
  const source = readFileSync(join(checkout, 'src/cluster/event-types.ts'), 'utf8')
  const declared = /^export interface ClusterEvents \{$(.*?)^\}/ms.exec(source)?.[1] ?? ''
  const events = [...declared.matchAll(/^ {2}'?([\w-]+)'?:/gm)].map(([, type]) => type)
  assert.deepEqual(Object.keys(EVENTS).sort(), events.sort())
})

const ROWS = [
  ...Object.entries(API),
  ...Object.entries(EVENTS).map(([type, row]) => [`event ${type}`, row] as const),
]

/** A result without the number in the subject's name. */
function unnumbered(result: unknown): unknown {
  if (Array.isArray(result)) return result.map(unnumbered)
  return typeof result === 'string' ? result.replace(new RegExp(`${SUBJECT}-\\d+`), SUBJECT) : result
}

/** Plays the rows in their order, each with all three kinds of subject at the same time. */
async function play(t: TestContext, rows: typeof ROWS, start: (kind: Kind) => Promise<Scene>): Promise<void> {
  const scenes = await Promise.all(KINDS.map(start))
  for (const [name, row] of rows)
    await t.test(name, { timeout: 100_000 }, async (t) => {
      const results = await Promise.allSettled(
        KINDS.map(async (kind, i) => {
          if (row.scene === 'new') return row.play(stageOf(t, await aloneScene(t, kind)))
          return row.play(
            stageOf(t, row.scene === 'ending' ? await endingScene(t, kind, scenes[i]) : scenes[i]),
          )
        }),
      )
      const shared = 'shared' in row ? row.shared : row.expected
      assert.deepEqual(
        results.map((result) => (result.status === 'fulfilled' ? unnumbered(result.value) : result.reason)),
        [row.expected, shared, 'afterHandOver' in row ? row.afterHandOver : shared],
      )
    })
}

describe(KINDS.join(', '), { concurrency: 2 }, () => {
  const isJoined = ([, { scene }]: (typeof ROWS)[number]) => scene === undefined || scene === 'ending'
  test('every call has the documented result in a cluster', (t) =>
    play(t, ROWS.filter(isJoined), (kind) => joinedScene(t, kind)))
  test('every call has the documented result on a lone member', (t) =>
    play(
      t,
      ROWS.filter((row) => !isJoined(row)),
      (kind) => aloneScene(t, kind),
    ))
})
