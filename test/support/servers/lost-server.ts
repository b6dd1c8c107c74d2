/** Leaders and candidates while one of a store's three servers is lost, for etcd and Consul. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Leading, Term } from 'folkmoot/etcd'
import { eventually } from '../eventually.ts'
import { IS_FULL_MATRIX } from '../scale.ts'
import type { Scope } from './programs.ts'

/** The default of etcd, and the minimum of Consul. */
export const TTL_MS = 10_000

export interface Campaign {
  readonly terms: Term[]
  /** Gives up all names, and resolves when their locks are released. */
  resign(): Promise<unknown>
}

/** Leads each name until its term ends. Starts them over `spreadMs`, which spreads their renewals. */
export async function campaign(
  t: Scope,
  store: Leading,
  names: readonly string[],
  { spreadMs = 0, ttl = TTL_MS } = {},
): Promise<Campaign> {
  const terms: Term[] = []
  const stop = new AbortController()
  const work = async (term: Term) => {
    terms.push(term)
    if (!term.signal.aborted) await once(term.signal, 'abort')
  }
  const leads: Promise<unknown>[] = []
  t.after(() => stop.abort())
  for (const name of names) {
    const led = store.lead(name, work, { ttl, signal: stop.signal })
    leads.push(led.catch(() => undefined))
    if (spreadMs > 0) await sleep(spreadMs / names.length)
  }
  const resign = () => {
    stop.abort()
    return Promise.all(leads)
  }
  return { terms, resign }
}

export interface ThreeServers {
  /** Returns a new client, which lists the server that will be lost first. */
  connect(): Promise<Leading>
  /** Makes that server, a follower, silent, as when its host loses power. */
  silence(): void
  /** Whether the store has done all that it does about a lost server. */
  hasSettled(): boolean | Promise<boolean>
}

/** Leads 100 names and waits for another one, and then loses the server that all of them use. */
export async function testLostServer(t: TestContext, servers: ThreeServers): Promise<void> {
  const [leader, holder, candidate] = [
    await servers.connect(),
    await servers.connect(),
    await servers.connect(),
  ]
  const held = await campaign(t, holder, ['handed over'])
  await eventually('the name is held', () => held.terms.length === 1)
  const waiting = await campaign(t, candidate, ['handed over'])
  const { terms } = await campaign(t, leader, namesOf(100), { spreadMs: TTL_MS / 3 })
  await eventually('all terms have begun', () => terms.length === 100)

  servers.silence()
  const hasOutlastedTtl = hasPassed(IS_FULL_MATRIX ? 45_000 : 1.2 * TTL_MS)
  // A burst of 100 writes needs CPU time that a test beside others may not get.
  const writers = IS_FULL_MATRIX ? terms : terms.slice(0, 10)
  const writes = Promise.allSettled(writers.map(({ write }, n) => write({ [`key-${n}`]: 'written' })))
  await held.resign()

  await t.test('a candidate that waited at the lost server leads within the ttl', () =>
    eventually('the next term', () => waiting.terms.length > 0, { within: TTL_MS }).then(() => undefined),
  )
  await t.test('no write fails', async () => {
    assert.deepEqual(
      (await writes).filter(({ status }) => status === 'rejected'),
      [],
    )
  })
  await t.test('no term ends', async () => {
    await eventually('the store has settled', () => servers.hasSettled())
    const hasRenewedSince = hasPassed(TTL_MS / 2)
    await assertTermsLast(terms, () => hasOutlastedTtl() && hasRenewedSince())
  })
}

/** Asserts that no term ends before `isDone()` holds. */
export async function assertTermsLast(terms: readonly Term[], isDone: () => boolean): Promise<void> {
  const ended = () => terms.filter(({ signal }) => signal.aborted).map(({ signal }) => String(signal.reason))
  await eventually('the end of the observation', () => isDone() || ended().length > 0, { within: 100_000 })
  assert.deepEqual(ended(), [])
}

export function namesOf(count: number): string[] {
  return Array.from({ length: count }, (_, n) => `job-${n}`)
}

/** Returns a condition that holds once this time has passed. Only time can show that a term lasts. */
export function hasPassed(milliseconds: number): () => boolean {
  const endsAt = performance.now() + milliseconds
  return () => performance.now() >= endsAt
}
