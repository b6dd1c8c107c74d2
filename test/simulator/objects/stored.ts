/** A simulated service with stored counters, which can have alarms. */
import type { TestContext } from 'node:test'
import type { ObjectStorage, ObjectsOptions } from 'folkmoot/objects'
import { memoryStorage } from 'folkmoot/simulator'
import { Scene } from './scene.ts'

export interface Timed {
  count: number
  at?: number | undefined
}

export type TimedOptions = ObjectsOptions<Timed, Timed>

/** A call without a payload counts. A number sets the alarm, and `read` changes nothing. */
export function timedOptions(storage: ObjectStorage, more: Partial<TimedOptions> = {}): TimedOptions {
  return {
    storage,
    open: ({ state }) => state ?? { count: 0 },
    keep: (timed) => timed,
    handle(timed, message) {
      const text = message.text()
      if (text === '') timed.count += 1
      else if (text !== 'read') timed.at = Number(text)
      return timed.count
    },
    alarmAt: ({ at }) => at,
    alarm: (timed) => delete timed.at,
    ...more,
  }
}

/** The first `gateways` processes only call. */
export async function startStored(
  t: TestContext,
  holders: number,
  gateways = 0,
  more?: Partial<TimedOptions>,
) {
  const storage = memoryStorage()
  const roles = new Map<string, boolean>()
  const scene = await Scene.start<Timed, Timed>(t, holders + gateways, (name) => {
    if (!roles.has(name)) roles.set(name, roles.size >= gateways)
    return roles.get(name) ? timedOptions(storage, more) : {}
  })
  const nodesOf = (isHolder: boolean) => scene.nodes.filter(({ name }) => roles.get(name) === isHolder)
  return { scene, sim: scene.sim, storage, holders: nodesOf(true), gateways: nodesOf(false) }
}

/** Writes rows as an import would. */
export function importAlarms(storage: ObjectStorage, keys: readonly string[], at: number, kind = 'counters') {
  const state = JSON.stringify({ count: 0, at })
  const changes = keys.map((key) => ({ key, expectedVersion: undefined, state, alarm: at }))
  return storage.write(kind, changes, 'imported')
}
