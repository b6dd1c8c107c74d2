/** Real stores that require a password or a token, which an operator can replace. */
import assert from 'node:assert/strict'
import { eventually } from '../../support/eventually.ts'
import { ConsulAgent } from '../../support/servers/consul-server.ts'
import { EtcdServer } from '../../support/servers/etcd-server.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'
import { type Scope, without } from '../../support/servers/programs.ts'

export const STORE_KINDS = ['etcd', 'consul', 'postgres'] as const
export type StoreKind = (typeof STORE_KINDS)[number]

/** The secrets before and after the rotation. They have the form of Consul's tokens. */
export const OLD_SECRET = 'aaaaaaaa-0000-0000-0000-000000000000'
export const NEW_SECRET = 'bbbbbbbb-0000-0000-0000-000000000000'
const CONSUL_MASTER = '11111111-2222-3333-4444-555555555555'

export interface GuardedStore {
  readonly url: string
  /** From now on, only `NEW_SECRET` is valid, also for clients that are connected. */
  rotate(): Promise<unknown>
  /** Kills the server, and starts it with its data. */
  restart(): Promise<unknown>
}

export function withoutStore(kind: StoreKind): string | false {
  return kind === 'postgres' ? WITHOUT_POSTGRES : without(kind)
}

/** The user of etcd and PostgreSQL is `guarded`. */
export function startGuarded(t: Scope, kind: StoreKind): Promise<GuardedStore> {
  return { etcd: startEtcd, consul: startConsul, postgres: startPostgres }[kind](t)
}

async function startEtcd(t: Scope): Promise<GuardedStore> {
  const { url, server } = await EtcdServer.start(t)
  const post = async (path: string, body: object, headers = {}) => {
    const response = await fetch(`${url}/v3/auth/${path}`, {
      method: 'POST',
      body: JSON.stringify(body),
      headers,
    })
    assert.equal(response.status, 200, await response.clone().text())
    return Object(await response.json())
  }
  const root = { name: 'root', password: 'root' }
  for (const user of [root, { name: 'guarded', password: OLD_SECRET }]) {
    await post('user/add', user)
    await post('user/grant', { user: user.name, role: 'root' })
  }
  await post('enable', {})
  const logIn = () =>
    eventually('etcd accepts a login', () => post('authenticate', root).catch(() => undefined))
  return {
    url,
    rotate: async () =>
      post(
        'user/changepw',
        { name: 'guarded', password: NEW_SECRET },
        { authorization: (await logIn()).token },
      ),
    restart: async () => {
      await server.kill()
      server.restart()
      await logIn()
    },
  }
}

async function startConsul(t: Scope): Promise<GuardedStore> {
  const acl = {
    enabled: true,
    default_policy: 'deny',
    tokens: { master: CONSUL_MASTER, agent: CONSUL_MASTER },
  }
  const agent = await ConsulAgent.start(t, { settings: { acl } })
  // Consul sets up its ACLs after it has a leader.
  const send = (method: string, path: string, body?: object) =>
    eventually(`Consul accepts ${path}`, async () => {
      const request = { method, headers: { 'x-consul-token': CONSUL_MASTER }, body: JSON.stringify(body) }
      const response = await fetch(`${agent.url}/v1/acl/${path}`, request)
      return response.ok && Object(await response.json())
    })
  const create = (SecretID: string) =>
    send('PUT', 'token', { SecretID, Policies: [{ Name: 'global-management' }] })
  const { AccessorID } = await create(OLD_SECRET)
  return {
    url: agent.url,
    rotate: async () => {
      await create(NEW_SECRET)
      await send('DELETE', `token/${AccessorID}`)
    },
    restart: async () => {
      await agent.server.kill()
      agent.server.restart()
      await agent.isReady()
    },
  }
}

async function startPostgres(t: Scope): Promise<GuardedStore> {
  const server = await PostgresServer.start(t)
  await sql(server.url(), `CREATE ROLE guarded SUPERUSER LOGIN PASSWORD '${OLD_SECRET}'`)
  return {
    url: server.url(),
    rotate: async () => {
      await sql(server.url(), `ALTER ROLE guarded PASSWORD '${NEW_SECRET}'`)
      await sql(
        server.url(),
        `SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity WHERE usename = 'guarded'`,
      )
    },
    restart: async () => {
      await server.crash()
      await server.restart()
    },
  }
}
