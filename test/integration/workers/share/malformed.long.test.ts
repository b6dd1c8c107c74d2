/** A faulty process on the socket of a share harms neither the member nor the other processes. */
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { inspect } from 'node:util'
import { helloOf } from '../../../support/actors/lone-host.ts'
import { eventually } from '../../../support/eventually.ts'
import { bytesOf, framesOf } from '../../../support/fake-socket.ts'
import { withEachFieldReplaced } from '../../../support/invalid-fields.ts'
import { addressOf, LOAD_TOLERANT } from '../../../support/local.ts'
import { onWindows } from '../../../support/platform.ts'
import { SharingProcess, shareFolder } from '../../../support/processes/sharing-process.ts'
import { startLocal } from './local-members.ts'

const skip = onWindows('Unix sockets')
/** More than the restarts that a member has in a minute. */
const REPETITIONS = 5

const commandOf = (command: object) => ({ type: 'command', commandId: 1, command })

/** A host process and an attached one. This process is attached too, and also plays the faulty one. */
async function scene(t: TestContext) {
  const peer = await startLocal(t, { nodeName: 'peer' })
  const share = shareFolder(t)
  const options = { ...LOAD_TOLERANT, bind: '127.0.0.1:0', share, nodeName: 'web', seeds: [addressOf(peer)] }
  const host = await SharingProcess.start(t, options)
  const attached = await SharingProcess.start(t, options)
  const own = await startLocal(t, options)
  own.subscribe('echo', ({ payload }) => payload)
  await attached.becomes('joined')
  const folder = join(share, 'folkmoot')
  const path = join(folder, readdirSync(folder).find((file) => file.endsWith('.member')) ?? '')

  /** Writes the bytes on a new connection, and waits until the host process has read them. */
  const send = async (bytes: Uint8Array): Promise<'closed' | 'open'> => {
    const socket = connect(path)
    const closed = new Promise<'closed'>((resolve) => socket.once('close', () => resolve('closed')))
    const answered = new Promise<'open'>((resolve) =>
      framesOf(socket, (message) => Reflect.get(message, 'type') === 'beat' && resolve('open')),
    )
    socket.write(Buffer.concat([bytes, bytesOf({ type: 'beat' })]))
    const result = await Promise.race([closed, answered])
    socket.destroy()
    return result
  }

  /** Returns the number of dropped messages. */
  const assertUnharmed = async () => {
    const { gossip } = await own.stats()
    assert.equal((await peer.request('web', 'echo', '안녕', { timeout: 30_000 })).text(), '안녕')
    await attached.call('setTags', { 지역: '서울' })
    await eventually('the new tag', () => peer.member('web')?.tags.지역 === '서울')
    await attached.call('userEvent', '배포')
    for (const one of [host, attached]) {
      await eventually('the event', async () => (await one.call('heard')).includes('user-event 배포'))
      assert.deepEqual(
        (await one.call('heard')).filter((event) => /^(restarted|fatal)/.test(event)),
        [],
      )
    }
    assert.equal(await host.call('runsMember'), true)
    return gossip['drop.share-to-host']
  }
  return { peer, host, send, assertUnharmed }
}

test('a message that throws closes only its connection, however often it comes', { skip }, async (t) => {
  const { host, send, assertUnharmed } = await scene(t)
  const attempts = {
    'a frame that is too long': Uint8Array.of(1, 0, 0, 2),
    'a frame that cannot be decoded': Uint8Array.of(1, 0, 0, 0, 7),
    'a hello without tags': bytesOf({ ...helloOf(), tags: undefined }),
    'a hello that throws in dispatch': bytesOf({ ...helloOf(), received: 5 }),
    'a message without its command': bytesOf(helloOf(), { type: 'command' }),
    'a command that throws in the detector': bytesOf(helloOf(), commandOf({ type: 'coordinates' })),
    'a command that throws in gossip': bytesOf(helloOf(), commandOf({ type: 'resend-events' })),
    'a command that throws in dispatch': bytesOf(helloOf(), commandOf({ type: 'query', query: 1 })),
  }
  for (const [name, bytes] of Object.entries(attempts))
    for (let i = 0; i < REPETITIONS; i++) assert.equal(await send(bytes), 'closed', name)
  assert.equal(await send(bytesOf(helloOf())), 'open')
  assert.equal(await assertUnharmed(), REPETITIONS * Object.keys(attempts).length)
  const warnings = (await host.call('log')).filter((line) => line.includes('its message has thrown'))
  assert.equal(warnings.length, 1)
})

/** Each item has the messages of one connection. */
function oddMessages(ip: string, port: number): object[][] {
  const payload = Uint8Array.of(1)
  const [name, tags] = ['peer', { a: 'b' }]
  const origin = { lamportTime: 1, source: payload, relayFactor: 0, timeout: 100 }
  const request = { name, payload, nodes: [name], tags, requestAck: true, relayFactor: 0, timeout: 100 }
  const fieldsByType = {
    metrics: { of: 'gossip' },
    coordinate: { name },
    coordinates: { names: [name] },
    distances: { from: name, names: [name] },
    paths: { names: [name] },
    'cancel-join': { ticket: 1 },
    'force-leave': { name: 'nobody', prune: false },
    'set-tags': { tags, operator: { set: tags, remove: ['c'] } },
    'keep-tags': { tags },
    'user-event': { name, payload, coalesce: false },
    'resend-events': { events: [{ lamportTime: 100, message: payload }] },
    history: { name },
    probe: { name },
    'link-opener': { name, offer: payload },
    query: { query: 1, request },
    'query-close': { query: 1 },
    encrypt: { keys: [] },
  }
  const commands: Record<string, object[]> = {
    ...Object.fromEntries(
      Object.entries(fieldsByType).map(([type, fields]) => [type, withEachFieldReplaced(fields)]),
    ),
    // Addresses stay as they are, so that all traffic goes to the peer.
    ping: withEachFieldReplaced({ name }).map((fields) => ({ ...fields, ip, port })),
    join: withEachFieldReplaced({ ticket: 1, ignoreOldEvents: true }).map((fields) => ({
      ...fields,
      seeds: [],
    })),
    respond: withEachFieldReplaced({ payload, origin }).map((fields, queryId) => ({
      ...{ lamportTime: 1, queryId, ...fields },
      origin: { ...Reflect.get(fields, 'origin'), id: queryId, port, address: Uint8Array.of(127, 0, 0, 1) },
    })),
  }
  const received = { streams: [['1 peer', [1, 2]]], nextTime: 1, nextAgentTime: 1 }
  const hellos = withEachFieldReplaced({ ...helloOf({ tags }), isReturning: false, hasLeft: false, received })
  const others = [
    { type: 'control', mail: { type: 'events-handled', seq: 1 } },
    { type: 'control', mail: { type: 'mirror-applied', seq: 1 } },
    { type: 'relay', mail: { type: 'link-close', stream: 1 } },
    { type: 'readiness', readiness: 'ready' },
  ]
  return [
    // A hello is JSON, which has no bigint.
    ...hellos.filter((hello) => !/\b1n\b/.test(inspect(hello, { depth: null }))).map((hello) => [hello]),
    ...others.flatMap(withEachFieldReplaced).map((message) => [helloOf(), message]),
    ...Object.entries(commands).flatMap(([type, all]) =>
      all.map((fields) => [helloOf(), commandOf({ ...fields, type })]),
    ),
  ]
}

test('no odd value in any field of a message restarts the member', { skip }, async (t) => {
  const { peer, send, assertUnharmed } = await scene(t)
  const { address, port } = peer.localMember()
  for (const messages of oddMessages(address, port)) await send(bytesOf(...messages))
  assert.ok((await assertUnharmed()) > 0)
})
