/** docs/examples/cache.mjs through a rolling restart, a crash and a network partition. */

import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../../support/eventually.ts'
import { folderOf } from '../../../support/local.ts'
import {
  inNamespace,
  type NetworkNamespace,
  VirtualNetwork,
  withoutNamespaces,
} from '../../../support/networks/virtual-network.ts'
import { Calls, freeze, kill } from '../../../support/processes/child-process.ts'
import type { HttpClientFunctions } from '../../../support/programs/http-client.ts'
import { http, type Instance, rollingRestart, skip, startCluster, startInstances } from './instances.ts'
import { FOLKMOOT_KEY } from './programs.ts'

const KEYS = Array.from({ length: 20 }, (_, i) => `key-${i}`)

const readsOf = ({ output }: Instance, key: string) => output.split(` reads ${key}\n`).length - 1

/** Writes all keys through one instance, and waits until each instance returns the new value. */
async function update(instances: readonly Instance[], value: string): Promise<void> {
  await Promise.all(KEYS.map((key) => http('PUT', `${instances[0].url}/${key}?value=${value}`)))
  const values = () =>
    Promise.all(instances.flatMap(({ url }) => KEYS.map((key) => http('GET', `${url}/${key}`))))
  await eventually(`the value ${value}`, async () => (await values()).every((one) => one === value))
}

test('reads each key once, and stays current through a rolling restart and a kill', { skip }, async (t) => {
  const instances = await startInstances(t, 'cache')
  // User events follow the member events, so every instance lists all others after this.
  for (const value of ['first', 'second']) await update(instances, value)

  const fresh = KEYS.map((key) => `fresh-${key}`)
  const urls = fresh.flatMap((key) => instances.map(({ url }) => `${url}/${key}`))
  await Promise.all([...urls, ...urls, ...urls].map((url) => http('GET', url)))
  const reads = () => fresh.map((key) => instances.reduce((sum, one) => sum + readsOf(one, key), 0))
  await eventually('the log of all reads', () => reads().every((count) => count > 0))
  assert.deepEqual(new Set(reads()), new Set([1]))

  let version = 0
  await rollingRestart(instances, (others) => Promise.all([update(others, `v${version++}`), sleep(400)]))
  await update(instances, 'restarted')
  await instances[2].kill()
  await update(instances.slice(0, 2), 'killed')
})

test('keeps its entries at a join, and serves nothing stale after the scale-in', { skip }, async (t) => {
  const instances = await startInstances(t, 'cache', { count: 4, hasBystanders: false })
  const [staying, added] = [instances.slice(0, 2), instances.slice(2)]
  for (const instance of added) await instance.stop()
  const keys = Array.from({ length: 60 }, (_, i) => `row-${i}`)
  const readAll = ({ url }: Instance) => Promise.all(keys.map((key) => http('GET', `${url}/${key}`)))
  const writeAll = ({ url }: Instance, value: string) =>
    Promise.all(keys.map((key) => http('PUT', `${url}/${key}?value=${value}`)))
  const readsAt = (some: Instance[]) =>
    some.reduce((sum, one) => sum + keys.reduce((count, key) => count + readsOf(one, key), 0), 0)
  await readAll(staying[0])
  await eventually('one read of each key', () => readsAt(staying) === keys.length)

  for (const instance of added) await instance.start()
  await eventually('reads at both new instances', async () => {
    for (const instance of instances) await readAll(instance)
    return added.every((instance) => readsAt([instance]) > 0)
  })
  // Only the keys that have moved are read again, by their new owners.
  assert.equal(readsAt(staying), keys.length)

  await writeAll(added[0], 'new')
  for (const instance of added) await instance.stop()
  for (const instance of staying) assert.deepEqual(new Set(await readAll(instance)), new Set(['new']))
})

test('drops an entry whose writer crashed before its event, and restarted at once', { skip }, async (t) => {
  const DATABASE = folderOf(t)
  const { instances, bystanders } = await startCluster(t, 'cache', { env: { DATABASE } })
  for (const value of ['first', 'second']) await update(instances, value)
  const [writer, ...others] = instances
  // Paused members cannot detect the failure, however slow the restart is.
  await Promise.all(bystanders.map(({ child }) => freeze(child)))
  const resume = await Promise.all(others.map((other) => other.pause()))
  for (const key of KEYS) writeFileSync(join(DATABASE, key), 'last')
  await writer.kill()
  await writer.start()
  for (const one of resume) one()
  for (const { child } of bystanders) child.kill('SIGCONT')
  const values = () =>
    Promise.all(others.flatMap(({ url }) => KEYS.map((key) => http('GET', `${url}/${key}`))))
  await eventually('the last value', async () => (await values()).every((value) => value === 'last'))
})

async function httpIn(t: TestContext, { namespace }: NetworkNamespace): Promise<typeof http> {
  const [execPath, ...execArgv] = [...inNamespace(namespace), process.execPath]
  const program = join(import.meta.dirname, '../../../support/programs/http-client.js')
  const child = fork(program, { execPath, execArgv, serialization: 'advanced' })
  t.after(() => kill(child))
  const calls = new Calls<HttpClientFunctions>(child, 'the HTTP client')
  await calls.ready
  return (method, url) => calls.call('http', method, url)
}

/** The first `cutOffCount` instances are on one side, and two more on the other. */
async function losesInvalidation(t: TestContext, cutOffCount: number): Promise<void> {
  const network = new VirtualNetwork(t)
  const namespaces = Array.from({ length: cutOffCount + 2 }, () => network.add())
  const http = await httpIn(t, network.bridge)
  const { instances, bystanders } = await startCluster(t, 'cache', {
    namespaces,
    env: { FOLKMOOT_KEY },
    access: { encryptionKeys: [FOLKMOOT_KEY] },
  })
  const [cutOff, [writer, other]] = [instances[0], instances.slice(cutOffCount)]
  const side = instances.slice(0, cutOffCount)
  const key = await eventually('a key of the first instance', async () => {
    for (const key of KEYS) await http('GET', `${other.url}/${key}`)
    return KEYS.find((key) => readsOf(cutOff, key) > 0)
  })
  const read = ({ url }: Instance) => http('GET', `${url}/${key}`)

  network.drop(
    ...namespaces.slice(0, cutOffCount).flatMap((near) =>
      namespaces.slice(cutOffCount).flatMap((far) => [
        { from: near, to: far },
        { from: far, to: near },
      ]),
    ),
  )
  // An instance caches only the keys that it owns, so this shows that it has detected both failures.
  await eventually('its side owns every key', async () => {
    const reads = () =>
      side.reduce((sum, one) => sum + KEYS.reduce((count, key) => count + readsOf(one, key), 0), 0)
    const readAll = () => Promise.all(KEYS.map((key) => http('GET', `${cutOff.url}/${key}`)))
    await readAll()
    const before = reads()
    await readAll()
    await readAll()
    return reads() === before
  })
  let version = 0
  await eventually('a stale entry in the partition', async () => {
    const value = `v${version++}`
    await read(cutOff)
    await http('PUT', `${writer.url}/${key}?value=${value}`)
    return (await read(cutOff)) !== value
  })
  await http('PUT', `${writer.url}/${key}?value=last`)
  // No member is left that could repeat the invalidation.
  await Promise.all([writer, other, ...bystanders].map((one) => one.kill()))
  network.drop()
  await writer.start()
  for (const instance of [cutOff, writer])
    await eventually(`the last value at ${instance.name}`, async () => (await read(instance)) === 'last')
}

for (const [count, side] of [
  [1, 'one instance'],
  [2, 'two instances'],
] as const)
  test(
    `drops an entry whose invalidation was lost in a partition of ${side}`,
    { skip: withoutNamespaces },
    (t) => losesInvalidation(t, count),
  )
