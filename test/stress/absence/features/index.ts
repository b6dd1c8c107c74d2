import type { ObjectStorage } from 'folkmoot/objects'
import type { Postgres } from 'folkmoot/postgres'
import type { Feature } from '../feature.ts'
import { alarmsIn } from './alarms.ts'
import { events } from './events.ts'
import { leaderIn } from './leader.ts'
import { members } from './members.ts'
import { jobs, messages, requests } from './messaging.ts'
import { objectsIn } from './objects.ts'
import { presence } from './presence.ts'
import { queries } from './queries.ts'
import { socketIo, type Web } from './socket-io.ts'

/** The features that differ only in their storage between the simulator and real processes. */
export function commonFeatures(storage: () => ObjectStorage): Feature[] {
  return [
    members,
    events,
    queries,
    requests,
    messages,
    jobs,
    presence,
    objectsIn('objects in memory'),
    objectsIn('stored objects', storage),
    alarmsIn(storage),
  ]
}

/** Only the start of a feature calls these, and its audit does not. */
export interface RealParts {
  store(): Postgres
  web(): Promise<Web>
  redisWeb(): Promise<Web>
}

export function realFeatures({ store, web, redisWeb }: RealParts): Feature[] {
  return [
    ...commonFeatures(() => store().storage),
    leaderIn(store),
    // After a longer absence, real links can recover further apart than the 2 s for which a server waits.
    socketIo('Socket.IO', web, 15),
    { ...socketIo('Socket.IO with Redis', redisWeb), safeSeconds: 0 },
  ]
}
