/** Clients of the stores in guarded-stores.ts. */
import type { Cluster, Logger } from 'folkmoot'
import type { consul } from 'folkmoot/consul'
import type { etcd, Leading } from 'folkmoot/etcd'
import type { postgres } from 'folkmoot/postgres'
import pg from 'pg'
import type { StoreKind } from './guarded-stores.ts'

export type Secret = string | (() => string)

/** The functions of one release, and a member for `consul()`. */
export interface Library {
  readonly etcd: typeof etcd
  readonly consul: typeof consul
  readonly postgres: typeof postgres
  readonly cluster: Cluster
}

export function poolOf(url: string, password: Secret): pg.Pool {
  const { hostname: host, port } = new URL(url)
  const options = { host, port: Number(port), database: 'postgres', user: 'guarded', password }
  return new pg.Pool({ ...options, allowExitOnIdle: true })
}

export function connect(
  library: Library,
  kind: StoreKind,
  url: string,
  secret: Secret,
  logger: Logger,
): Leading & AsyncDisposable {
  if (kind === 'postgres') return library.postgres(poolOf(url, secret), { logger })
  if (kind === 'consul') return library.consul(library.cluster, { url, token: secret, logger })
  const name = 'guarded'
  const user = typeof secret === 'string' ? { name, password: secret } : () => ({ name, password: secret() })
  return library.etcd({ url, user, logger })
}
