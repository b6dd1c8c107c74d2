/** What the tests of the replay share: virtual time, messages, and a cluster whose requests the test answers. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { Cluster } from '../../../../src/cluster/cluster.ts'
import { RequestFailed, type RequestFailure } from '../../../../src/errors/links.ts'
import { simulate } from '../../../../src/simulator/process/index.ts'
import type { Decoded } from '../../../../src/socket-io/codec.ts'
import { idOf, type Operation, type Peer, TYPE } from '../../../../src/socket-io/protocol.ts'
import type { Target } from '../../../../src/socket-io/replay/persistent-request.ts'

export async function virtualTime(t: TestContext) {
  const sim = await simulate({ nodes: 0 })
  t.after(() => sim.end())
  return sim
}

/** In real time. Fails if `start` leaves a timer that keeps the process alive. */
export async function assertNoActiveTimer(start: () => unknown): Promise<void> {
  const count = () => process.getActiveResourcesInfo().filter((type) => type === 'Timeout').length
  const before = count()
  start()
  await setImmediate()
  assert.equal(count(), before)
}

export function peer(name: string, process = 1): Peer {
  return { id: idOf('process', process), name, process }
}

export function operation(type: Operation['type'], to: string[], rooms?: string[]): Operation {
  return { type, nsp: '/', data: { opts: { rooms: to, except: [] }, ...(rooms && { rooms }) } }
}

export function broadcast(text: string, count?: number): Decoded {
  return { message: { ...operation(TYPE.broadcast, []), count }, text }
}

export function failure(reason: RequestFailure): RequestFailed {
  return new RequestFailed({ member: 'other', topic: 'topic' }, reason, false)
}

/** The local process is number 1 of `own`. */
export function clusterOf(respond: (target: Target, topic: string, payload: unknown) => unknown) {
  const statuses = new Map<string, string>()
  const cluster = {
    processId: 1,
    localMember: () => ({ name: 'own' }),
    member: (name: string) => ({ status: statuses.get(name) ?? 'alive' }),
    async request(target: Target | string, topic: string, payload: unknown) {
      const value = await respond(typeof target === 'string' ? { name: target } : target, topic, payload)
      return { payload: value, text: () => String(value), json: () => value }
    },
  }
  return { cluster: cluster as unknown as Cluster, statuses }
}
