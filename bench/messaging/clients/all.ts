/** The compared systems, each through the fastest client path that its makers document. */
import { bare } from './bare.ts'
import type { Open } from './client.ts'
import { http } from './http.ts'
import { links } from './links.ts'
import { nats } from './nats.ts'
import { redis } from './redis.ts'

export const CLIENTS = {
  Folkmoot: links('plain'),
  'Folkmoot+keys': links('keys'),
  previous: links('plain'),
  'previous+keys': links('keys'),
  NATS: nats,
  Redis: (setup) => redis(setup, 'TCP'),
  'Redis+TLS': (setup) => redis(setup, 'TLS'),
  HTTP: http,
  TCP: bare('TCP'),
  TLS: bare('TLS'),
} satisfies Record<string, Open>

export type SystemName = keyof typeof CLIENTS

/** Whether the system runs the previous release, or the built checkout that `BASELINE` names. */
export const isRelease = (name: SystemName): boolean => name.startsWith('previous')
