/** Keeping the services in Consul's catalog, with a clock and a server that the test controls. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { ClusterLeft } from '../../../../src/errors/errors.ts'
import { StoreRefused, StoreUnavailable } from '../../../../src/errors/stores.ts'
import { validateHealth, validateServices } from '../../../../src/stores/consul/catalog.ts'
import { Registration } from '../../../../src/stores/consul/registration.ts'
import { listAt, type StoreAnswer, type StoreRequest, textAt } from '../../../../src/stores/lead/requests.ts'

const ADDRESS = '127.0.0.1'
const servicesNamed = (name: string) => validateServices('consul', [{ name }])

/** A registration of the service `shop`. The catalog never keeps what is written to it. */
class Scene {
  /** The address of the node in the catalog. */
  catalogAddress = ADDRESS
  serfHealth = 'passing'
  /** The servers' gossip pool. */
  pool: object[] = []
  isJoined = true
  /** The error of all requests. */
  error: Error | undefined
  /** The reason for which transactions are rolled back. */
  rollback = ''
  readonly operations: unknown[] = []
  readonly warnings: string[] = []
  /** The length of each pause between two rounds. */
  readonly pauses: number[] = []
  readonly registration: Registration
  #now = 0
  #endPause = (): void => undefined

  constructor(t: TestContext, given: Partial<Scene> = {}) {
    Object.assign(this, given)
    const ignore = () => undefined
    this.registration = new Registration({
      ask: async (request) => this.#respond(request),
      clock: { now: () => this.#now, sleep: (milliseconds, signal) => this.#sleep(milliseconds, signal) },
      logger: { debug: ignore, info: ignore, error: ignore, warn: (text) => this.warnings.push(text) },
      node: 'web',
      address: () => ADDRESS,
      isJoined: () => this.isJoined,
      services: servicesNamed('shop'),
    })
    t.after(() => this.registration.end())
  }

  /** Runs rounds until at least this time has passed. */
  async advance(milliseconds: number): Promise<void> {
    const until = this.#now + milliseconds
    await nextTurn()
    while (this.#now < until) {
      this.#now += this.pauses[this.pauses.length - 1]
      this.#endPause()
      await nextTurn()
    }
  }

  /** The operations since the last call, each as the ID of its service or the status of its check. */
  written(): string[] {
    return this.operations
      .splice(0)
      .map((one) => textAt(one, 'Service', 'Service', 'ID') || textAt(one, 'Check', 'Check', 'Status'))
  }

  #sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
    this.pauses.push(milliseconds)
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted()
      signal?.addEventListener('abort', reject)
      this.#endPause = resolve
    })
  }

  #respond({ path, body }: StoreRequest): StoreAnswer {
    if (this.error !== undefined) throw this.error
    if (path === '/v1/txn') {
      if (this.rollback !== '') return { status: 409, body: { Errors: [{ What: this.rollback }] }, index: 0 }
      this.operations.push(...listAt(body))
    }
    const bodies: Record<string, unknown> = {
      '/v1/catalog/node/web': { Node: { Address: this.catalogAddress }, Services: {} },
      '/v1/health/node/web': [{ CheckID: 'serfHealth', Status: this.serfHealth }],
      '/v1/agent/members': this.pool,
    }
    return { status: 200, body: bodies[path], index: 0 }
  }
}

test('writes the services at startup, and again every minute', async (t) => {
  const scene = new Scene(t)
  await scene.advance(0)
  assert.equal(scene.registration.state, 'registered')
  assert.deepEqual(scene.written(), ['shop'])
  assert.deepEqual(scene.pauses, [60_000])
  await scene.advance(60_000)
  assert.deepEqual(scene.written(), ['shop'])
})

for (const [reason, given] of [
  ['is missing', { catalogAddress: '' }],
  ['has another address', { catalogAddress: '127.0.0.2' }],
  ['is critical', { serfHealth: 'critical' }],
  ['leaves the catalog during the write', { rollback: 'Missing node registration' }],
] as const)
  test(`lets callers wait while the node ${reason}`, async (t) => {
    const scene = new Scene(t, given)
    const onReconciled = t.mock.fn()
    void scene.registration.whenReconciled().then(onReconciled)
    await scene.advance(1_000)
    assert.equal(scene.registration.state, 'waiting')
    assert.equal(onReconciled.mock.callCount(), 0)
    Object.assign(scene, { catalogAddress: ADDRESS, serfHealth: 'passing', rollback: '' })
    await scene.advance(1)
    assert.equal(onReconciled.mock.callCount(), 1)
  })

test('backs off while no server responds, and resolves callers afterwards', async (t) => {
  const scene = new Scene(t, { error: new StoreUnavailable('consul', []) })
  await scene.advance(60_000)
  assert.equal(scene.registration.state, 'unreachable')
  assert.deepEqual(scene.pauses, [1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000])
  const onReconciled = t.mock.fn()
  void scene.registration.whenReconciled().then(onReconciled)
  await scene.advance(0)
  scene.error = undefined
  await scene.advance(1)
  assert.equal(onReconciled.mock.callCount(), 1)
})

test('rejects callers when Consul refuses the services', async (t) => {
  const { registration } = new Scene(t, { rollback: 'Permission denied' })
  await assert.rejects(registration.whenReconciled(), StoreRefused)
  await nextTurn()
  assert.equal(registration.state, 'refused')
})

test('warns of a lasting problem once, and again if it returns after a success', async (t) => {
  const scene = new Scene(t, { rollback: 'Permission denied' })
  await scene.advance(180_000)
  assert.equal(scene.warnings.length, 1)
  for (const rollback of ['', 'Permission denied']) {
    scene.rollback = rollback
    await scene.advance(1)
  }
  assert.equal(scene.warnings.length, 2)
})

for (const [isJoined, reason] of [
  [true, /its servers do not show it\. Is its name in use/],
  [false, /it has not joined a server/],
] as const)
  test(`explains a missing node after five seconds, ${isJoined ? 'with' : 'without'} a server`, async (t) => {
    const scene = new Scene(t, { catalogAddress: '', isJoined })
    await scene.advance(3_000)
    assert.equal(scene.warnings.length, 0)
    await scene.advance(20_000)
    assert.equal(scene.warnings.length, 1)
    assert.match(scene.warnings[0], reason)
  })

for (const [where, pool, limitMs, reason] of [
  ['only in the pool', [{ Name: 'web', Addr: ADDRESS, Status: 1 }], 10_000, /have it in their pool/],
  ['not even in the pool', [], 60_000, /Does the token have permission/],
] as const)
  test(`rejects callers after ${limitMs} ms if the node is ${where}`, async (t) => {
    const scene = new Scene(t, { catalogAddress: '', pool: [...pool] })
    const errors: string[] = []
    scene.registration.whenReconciled().catch((error) => errors.push(String(error)))
    await scene.advance(limitMs - 5_000)
    assert.equal(errors.length, 0)
    await scene.advance(5_000)
    assert.match(errors[0], reason)
  })

test('writes a new health at once, and forgets it with its service', async (t) => {
  const scene = new Scene(t)
  await scene.advance(0)
  scene.written()
  await scene.registration.setHealth('shop', validateHealth('warning', ''))
  assert.deepEqual(scene.written(), ['shop', 'warning'])
  await scene.registration.setServices(servicesNamed('mail'))
  assert.deepEqual(scene.written(), ['mail'])
  await scene.registration.setServices(servicesNamed('shop'))
  assert.deepEqual(scene.written(), ['shop'])
})

test('makes the services critical at once when it drains', async (t) => {
  const scene = new Scene(t)
  await scene.advance(0)
  scene.written()
  scene.registration.drain()
  await scene.advance(0)
  assert.deepEqual(scene.written(), ['shop', 'critical'])
})

test('rejects waiting and later callers when it has ended', async (t) => {
  const { registration } = new Scene(t, { catalogAddress: '' })
  const waiting = registration.whenReconciled()
  registration.end()
  await assert.rejects(waiting, ClusterLeft)
  await assert.rejects(registration.whenReconciled(), ClusterLeft)
})
