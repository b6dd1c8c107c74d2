/**
 * The subject `stores`: a process leads some names in a real store, while a standby waits for them.
 * Then the standby drains, and the leader. Each build has its own server, and all play at the same time.
 */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { ConsulAgent } from '../../../support/servers/consul-server.ts'
import { EtcdServer } from '../../../support/servers/etcd-server.ts'
import { PostgresServer } from '../../../support/servers/postgres-server.ts'
import type { Scope } from '../../../support/servers/programs.ts'
import { relayTo } from '../../../support/servers/relay.ts'
import { type Build, CONTROLS, inScope, startProgram } from '../builds.ts'
import type { Figures, Row } from '../compare.ts'
import { Draws } from '../draws.ts'
import type { Controls, StoreName } from './application.ts'

const MAX_NAMES = 300
const MAX_ELECTION_MS = 40_000
const MAX_CONSUL_OPERATIONS = 64
/** The requests of etcd and Consul that wait for the disk. */
const WRITE = /^(POST|PUT) \S*(txn|grant|revoke)/

interface Plan {
  readonly names: number
  readonly ttlMs: number
  /** How long the standby waits. */
  readonly waitMs: number
  readonly responseMs?: number
  /** While the standby waits, the jobs write checkpoints, each of which takes this long. */
  readonly writeMs?: number
  /** The standby gets no response. */
  readonly isSilent?: true
  /** The number of names that another application has led in the past. */
  readonly oldNames?: number
}

interface Condition {
  readonly stores: readonly StoreName[]
  /** The first history, which is the same with every seed. */
  readonly typical: Plan
  draw(draws: Draws): Partial<Plan>
}

const ALL: readonly StoreName[] = ['etcd', 'consul', 'postgres']
const MANY = { names: MAX_NAMES, ttlMs: 10_000, waitMs: 14_000 }
const CONDITIONS: Readonly<Record<string, Condition>> = {
  fast: { stores: ALL, typical: MANY, draw: () => ({}) },
  slow: {
    stores: ALL,
    typical: { ...MANY, responseMs: 500 },
    draw: (draws) => ({ responseMs: draws.magnitude([20, 1_000]) }),
  },
  'slow-writes': {
    stores: ['etcd', 'consul'],
    typical: { ...MANY, names: 200, waitMs: 20_000, writeMs: 1_500 },
    draw: (draws) => ({ writeMs: draws.magnitude([100, 2_500]) }),
  },
  silent: {
    stores: ALL,
    typical: { names: 1, ttlMs: 90_000, waitMs: 500, isSilent: true },
    draw: (draws) => ({ ttlMs: draws.magnitude([10_000, 120_000]) }),
  },
  'old-names': {
    stores: ['consul'],
    typical: { ...MANY, names: 2, oldNames: 10_000 },
    draw: (draws) => ({ names: draws.magnitude([1, 4]), oldNames: draws.magnitude([100, 10_000]) }),
  },
  // A row of its own, so that its accepted difference hides nothing in the row above.
  'many-beside-old-names': {
    stores: ['consul'],
    typical: { ...MANY, names: 70, oldNames: 10_000 },
    draw: (draws) => ({ oldNames: draws.magnitude([100, 10_000]) }),
  },
}

const TOLERANCES = {
  'terms lost': { factor: 1.25, margin: 0 },
  'names led': { factor: 1.05, margin: 0, isHigherBetter: true },
  'seconds to lead': { factor: 1.5, margin: 3 },
  'unfinished drains': { factor: 1, margin: 0 },
  'seconds to drain a standby': { factor: 1.5, margin: 2 },
  'seconds to drain a leader': { factor: 1.5, margin: 2 },
  'kB read by a standby': { factor: 2, margin: 50 },
} as const

export function storeRows(): Row[] {
  return Object.entries(CONDITIONS).flatMap(([condition, { stores, typical, draw }]) =>
    stores.map(
      (store): Row => ({
        name: `stores/${store}/${condition}`,
        releases: CONTROLS,
        tolerances: TOLERANCES,
        histories: 2,
        maxHistories: 2,
        play: (builds, { row, seed, index }) =>
          inScope(async (scope) => {
            const draws = new Draws(row, seed, index)
            const plan =
              index === 0 ? typical : { ...typical, names: draws.magnitude([1, MAX_NAMES]), ...draw(draws) }
            const plays = await Promise.all(builds.map((build) => prepare(scope, build, store, plan)))
            return { work: JSON.stringify(plan), figures: await Promise.all(plays.map((play) => play())) }
          }),
      }),
    ),
  )
}

async function prepare(
  scope: Scope,
  build: Build,
  store: StoreName,
  plan: Plan,
): Promise<() => Promise<Figures<keyof typeof TOLERANCES>>> {
  const url = await startServer(scope, store, plan)
  const relays = {
    leader: await relayTo(scope, url, plan.responseMs),
    standby: await relayTo(scope, url, plan.responseMs),
  }
  const { calls } = await startProgram<Controls>(scope, new URL('./application.js', import.meta.url), build)
  await calls.call('start', 'leader', build, store, relays.leader.url)
  await calls.call('start', 'standby', build, store, relays.standby.url)
  const names = Array.from({ length: plan.names }, (_, i) => `${i % 2 === 0 ? 'billing' : 'reports'}-${i}`)
  return async () => {
    const startedAt = performance.now()
    await calls.call('lead', 'leader', names, plan.ttlMs)
    while (
      (await calls.call('counts', 'leader')).leading < plan.names &&
      performance.now() < startedAt + MAX_ELECTION_MS
    )
      await sleep(50)
    const electionMs = performance.now() - startedAt

    const { writeMs, isSilent = false } = plan
    if (writeMs !== undefined) relays.leader.delayOf = (request) => (WRITE.test(request) ? writeMs : 0)
    relays.standby.isCut = isSilent
    await calls.call('writeCheckpoints', writeMs !== undefined)
    await calls.call('lead', 'standby', names, plan.ttlMs)
    await sleep(plan.waitMs)
    await calls.call('writeCheckpoints', false)
    const [leader, standby] = [await calls.call('counts', 'leader'), await calls.call('counts', 'standby')]
    const { responseBytes } = relays.standby

    const drains = [await calls.call('drain', 'standby'), await calls.call('drain', 'leader')]
    // A build that leads few names has few terms to lose or to release, so it sets no bound for those.
    const ifAllLed = (value: number): number | undefined =>
      leader.leading === plan.names ? value : undefined
    return {
      'terms lost': leader.ended + standby.ended || ifAllLed(0),
      'names led': leader.leading + standby.leading,
      'seconds to lead': electionMs / 1_000,
      'unfinished drains': ifAllLed(drains.filter(({ isDone }) => !isDone).length),
      'seconds to drain a standby': ifAllLed(drains[0].durationMs / 1_000),
      'seconds to drain a leader': ifAllLed(drains[1].durationMs / 1_000),
      'kB read by a standby': ifAllLed(responseBytes / 1_000),
    }
  }
}

async function startServer(scope: Scope, store: StoreName, { oldNames = 0 }: Plan): Promise<string> {
  if (store === 'etcd') return (await EtcdServer.start(scope)).url
  if (store === 'postgres') return (await PostgresServer.start(scope)).url()
  const consul = await ConsulAgent.start(scope)
  await consul.hasHealth(consul.name, 'passing')
  // Releases up to 0.7.0 leave such a key for each name.
  const operations = Array.from({ length: oldNames }, (_, i) => ({
    KV: { Verb: 'set', Key: `folkmoot/lead/import-${i}`, Value: btoa('importer') },
  }))
  while (operations.length > 0) {
    const body = JSON.stringify(operations.splice(0, MAX_CONSUL_OPERATIONS))
    const response = await fetch(`${consul.url}/v1/txn`, { method: 'PUT', body })
    assert.ok(response.ok, await response.text())
  }
  return consul.url
}
