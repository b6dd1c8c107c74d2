/** An option that is undefined is an omitted one, for the type checker and at run time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type * as folkmoot from 'folkmoot'
import type { ServeOptions } from 'folkmoot/agent'
import type { ClientOptions } from 'folkmoot/client'
import type { ConsulOptions } from 'folkmoot/consul'
import type { DashboardOptions } from 'folkmoot/dashboard'
import type { EtcdOptions, LeadOptions } from 'folkmoot/etcd'
import type { CallOptions, ObjectsOptions } from 'folkmoot/objects'
import type { PostgresOptions } from 'folkmoot/postgres'
import type { PresenceOptions } from 'folkmoot/presence'
import { type SimulationOptions, simulate } from 'folkmoot/simulator'
import type { AdapterOptions } from 'folkmoot/socket.io'
import { BOUNDS } from '../../src/options/defaults.ts'
import { validateOptions } from '../../src/options/options.ts'

/** The optional properties of any of the types that cannot be set to undefined. */
type Refusing<Options> = Options extends unknown
  ? {
      [Name in keyof Options]-?: Record<never, never> extends Pick<Options, Name>
        ? Record<Name, undefined> extends Pick<Options, Name>
          ? never
          : Name
        : never
    }[keyof Options]
  : never

type AllOptions =
  | folkmoot.ClusterOptions
  | folkmoot.DrainOptions
  | folkmoot.EventsOptions
  | folkmoot.HandlerOptions
  | folkmoot.JoinOptions
  | folkmoot.MemberFilter
  | folkmoot.NearestOptions
  | folkmoot.PublishOptions
  | folkmoot.QueryOptions
  | folkmoot.RequestOptions
  | folkmoot.SubscribeOptions
  | folkmoot.RejoinOptions
  | folkmoot.RotationOptions
  | folkmoot.SignalOptions
  | folkmoot.UserEventOptions
  | folkmoot.WaitOptions
  | AdapterOptions
  | CallOptions
  | ClientOptions
  | ConsulOptions
  | DashboardOptions
  | EtcdOptions
  | LeadOptions
  | ObjectsOptions
  | PostgresOptions
  | PresenceOptions
  | ServeOptions
  | SimulationOptions

/** The type checker names an option that lacks `| undefined` here. */
const NONE: Record<Refusing<AllOptions>, never> = {}

const undefinedFor = (...names: string[]) => Object.fromEntries(names.map((name) => [name, undefined]))

test('uses the default of each undefined option', () => {
  const defaults = validateOptions(NONE, 'host')
  const names = Object.keys(defaults).filter((name) => !/^(bind|advertise|processId)/.test(name))
  const others = ['bind', 'advertise', 'profile', 'logger', 'seeds', 'discover', ...Object.keys(BOUNDS)]
  assert.deepEqual(validateOptions(undefinedFor(...names, ...others), 'host'), defaults)
  const nested = {
    admit: undefinedFor('tags', 'namePrefixes', 'nameSuffixes', 'protocol', 'module'),
    confirmedBy: undefinedFor('name', 'tags'),
    hostStall: undefinedFor('after', 'action'),
    rejoin: undefinedFor('seeds', 'minInterval', 'maxInterval', 'keepSeeds'),
  }
  assert.deepEqual(validateOptions(nested, 'host'), defaults)
  assert.deepEqual(validateOptions({ admit: { protocol: { least: undefined } } }, 'host').admit.protocol, {})
})

test('counts only live members for a filter whose status is undefined', async (t) => {
  const sim = await simulate({ nodes: 3, weather: { loss: undefined, delay: undefined } })
  t.after(() => sim.end())
  const [{ cluster }, , last] = sim.nodes
  await sim.advance('1m')
  last.kill()
  await sim.until(() => cluster.member(last.name)?.status === 'failed')
  const filter = { status: undefined }
  assert.equal((await sim.settled(cluster.waitFor(filter, 1, { signal: undefined }))).length, 2)
  assert.equal((await sim.settled(cluster.nearest({ filter, count: 5, from: undefined }))).length, 1)
})
