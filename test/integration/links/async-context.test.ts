/** Handlers and listeners run in the context of `Cluster.create()`. The simulator cannot show this. */
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { type TestContext, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { localPair, PATIENT } from './members.ts'

const TENANTS = Array.from({ length: 30 }, (_, index) => `tenant ${index}`)

async function service(t: TestContext) {
  const storage = new AsyncLocalStorage<string>()
  t.after(() => storage.disable())
  const [one, two] = await storage.run('start-up', () => localPair(t))
  const asEachTenant = (run: (tenant: string) => Promise<unknown>) =>
    Promise.all(TENANTS.map((tenant) => storage.run(tenant, run, tenant)))
  return { storage, one, two, asEachTenant }
}

for (const receiver of ['one', 'two'] as const) {
  test(`a request to the ${receiver === 'one' ? 'own' : 'other'} member passes no store to its handler`, async (t) => {
    const members = await service(t)
    const { storage, one, asEachTenant } = members
    storage.run('subscriber', () =>
      members[receiver].subscribe('whoami', (message) => {
        const seen = storage.getStore()
        storage.enterWith(message.text())
        return seen
      }),
    )
    await asEachTenant(async (tenant) => {
      assert.equal((await one.request(receiver, 'whoami', tenant, PATIENT)).text(), 'start-up')
      assert.equal(storage.getStore(), tenant)
    })
  })
}

test('messages, user events, queries and aborts pass no store to their listeners', async (t) => {
  const { storage, one, two, asEachTenant } = await service(t)
  const seen: unknown[] = []
  const note = () => {
    seen.push(storage.getStore())
    storage.enterWith('an earlier listener')
  }
  for (const member of [one, two]) {
    member.subscribe('news', note)
    member.on('user-event', note)
    member.on('query', note)
  }
  const started = new Map<string, () => void>()
  one.subscribe('hang', (message) => {
    message.signal.addEventListener('abort', () => seen.push(storage.getStore()))
    started.get(message.text())?.()
    return new Promise(() => undefined)
  })
  await asEachTenant(async (tenant) => {
    await one.publish('news', tenant)
    await one.userEvent('news', tenant)
    const controller = new AbortController()
    const request = one.request('one', 'hang', tenant, { ...PATIENT, signal: controller.signal })
    await new Promise<void>((resolve) => started.set(tenant, resolve))
    controller.abort()
    await assert.rejects(request, { name: 'AbortError' })
  })
  storage.run('asker', () => one.query('news'))
  await eventually('all listeners have run', () => seen.length === 5 * TENANTS.length + 2)
  assert.deepEqual(new Set(seen), new Set(['start-up']))
})
