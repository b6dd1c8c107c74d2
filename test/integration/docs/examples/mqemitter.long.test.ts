/** docs/examples/mqemitter.mjs under the abstract test of the package mqemitter. */
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { afterEach, before, beforeEach, describe, test } from 'node:test'
import { promisify } from 'node:util'
import type { Cluster } from 'folkmoot'
import type { Message, MQEmitter } from 'mqemitter'
import { eventually } from '../../../support/eventually.ts'
import { addressOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { suiteScope } from '../../../support/suite-scope.ts'
import { importExample, type LibraryInstance, startLibraryInstance } from './libraries.ts'

const abstractTests = createRequire(import.meta.url)('mqemitter/abstractTest.js')
const { clusterEmitter } = await importExample('mqemitter.mjs')

describe('in one process', () => {
  const scope = suiteScope()
  let cluster: Cluster
  before(async () => {
    cluster = await tolerantMember(scope)
  })
  afterEach(async () => assert.deepEqual([...(await cluster.subscribers('mqemitter'))], []))

  abstractTests({ test, builder: (options: object) => clusterEmitter(cluster, options) })
})

describe('across three processes', () => {
  const scope = suiteScope()
  let cluster: Cluster
  let publisher: LibraryInstance
  let bystander: LibraryInstance
  let emitted = 0
  before(async () => {
    cluster = await tolerantMember(scope)
    publisher = await startLibraryInstance(scope, 'publisher', [addressOf(cluster)])
    bystander = await startLibraryInstance(scope, 'bystander', [addressOf(cluster)])
    for (const { call } of [publisher, bystander])
      await eventually('three members', async () => (await call('aliveCount')) === 3)
  })
  beforeEach(async () => {
    emitted = 0
    for (const { call } of [publisher, bystander]) await call('openEmitter')
  })
  afterEach(async () => assert.equal(await bystander.call('closeEmitter'), emitted))

  /** The listeners are in this process, and its messages are emitted by another. */
  function builder(options: object): MQEmitter {
    const emitter: MQEmitter = clusterEmitter(cluster, options)
    const { close } = emitter
    const ready = new Promise<void>((resolve) => emitter.on('unused', () => undefined, resolve))
    async function emit(message: Message): Promise<void> {
      await ready
      await publisher.call('emit', message)
      emitted += 1
    }
    emitter.emit = (message, done = () => undefined) => void emit(message).then(() => done(), done)
    emitter.close = (done) => void ready.then(() => publisher.call('closeEmitter')).then(() => close(done))
    return emitter
  }

  abstractTests({ test, builder })
})

test('keeps the order across topics, and the bytes of a long Korean topic and its payload', async (t) => {
  const one = await tolerantMember(t, { nodeName: 'one' })
  const two = await tolerantMember(t, { nodeName: 'two', seeds: [addressOf(one)] })
  const [sender, receiver]: MQEmitter[] = [one, two].map((cluster) => clusterEmitter(cluster))
  const received: Message[] = []
  const listener = (message: Message, done: () => void) => {
    received.push(message)
    done()
  }
  await new Promise<void>((resolve) => receiver.on('#', listener, resolve))
  const sent = Array.from({ length: 501 }, (_, i) => ({
    topic: i < 500 ? 'events' : '주문/'.repeat(90),
    payload: Buffer.alloc(1_000, i),
  }))
  for (const message of sent) await promisify(sender.emit)(message)
  await new Promise<void>((resolve) => sender.close(resolve))
  assert.equal(received.length, sent.length)
  assert.deepEqual(received, sent)
})

test('passes errors to the callback, and closes after a shutdown', async (t) => {
  const cluster = await tolerantMember(t)
  const emitter: MQEmitter = clusterEmitter(cluster)
  const emit = promisify(emitter.emit)
  await assert.rejects(emit({ topic: 'a', payload: Buffer.alloc(2 ** 24) }), { name: 'MessageTooLarge' })
  await assert.rejects(emit({ topic: 'a', payload() {} }), /could not be cloned/)
  await cluster.shutdown()
  await new Promise<void>((resolve) => emitter.close(resolve))
})
