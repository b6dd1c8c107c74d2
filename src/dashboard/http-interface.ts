/**
 * The dashboard's routes: the page, the API under `v1/`, and the exchange of the token for a
 * cookie.
 */
import { createHash, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Cluster } from '../cluster/cluster.ts'
import { type AccessRules, accessOf, cookieOf, type Secrets } from './access.ts'
import { ClusterWatch } from './cluster-watch.ts'
import { sendJson } from './health.ts'
import { loadPage } from './page.ts'

/** 30 days. */
const COOKIE_MAX_AGE_SECONDS = 2_592_000

const REFUSALS = {
  token: [401, 'A token is needed: Authorization: Bearer TOKEN'],
  closed: [403, 'Open on this machine only. Set http_token in the configuration to allow remote access'],
  foreign: [403, 'Refused: the request comes from a page of another site'],
} as const

const HEADERS = {
  'cache-control': 'no-store',
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
}

export class HttpInterface {
  readonly #rules: AccessRules
  readonly #watch: ClusterWatch

  constructor(cluster: Cluster, rules: AccessRules) {
    this.#rules = rules
    this.#watch = new ClusterWatch(cluster)
  }

  /** Serves a request for a dashboard path. Returns false for other paths. */
  async answer(path: string, request: IncomingMessage, response: ServerResponse): Promise<boolean> {
    const isPage = path === '' || path === '/'
    const isSession = path === '/session'
    if (
      !isPage &&
      !isSession &&
      !/^\/v1\/(members(\/[^/]+)?|coordinates|links|messaging|presences|events)$/.test(path)
    )
      return false
    for (const [name, value] of Object.entries(HEADERS)) response.setHeader(name, value)
    const allowed = isSession ? ['POST'] : ['GET', 'HEAD']
    if (!allowed.includes(request.method ?? '')) {
      response.writeHead(405, { allow: allowed.join(', ') }).end()
      return true
    }
    if (isPage) {
      // The page needs no token, since it has no data of the cluster. It asks for the token itself.
      await sendPage(request, response)
      return true
    }
    const { headers, httpVersion, socket } = request
    const access = accessOf({ headers, httpVersion, address: socket.remoteAddress }, this.#rules, secrets)
    if (access !== 'granted') {
      const [status, error] = REFUSALS[access]
      sendJson(response, status, { error })
    } else if (isSession) this.#keepToken(request, response)
    else await this.#show(path, request, response)
    return true
  }

  async #show(path: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { view, streams } = this.#watch
    if (path === '/v1/members') {
      const { self, now, members } = view.snapshot(Date.now())
      sendJson(response, 200, { self, now, members })
    } else if (path === '/v1/coordinates') {
      response.writeHead(200, { 'content-type': 'application/json' }).end(await this.#watch.pathsText())
    } else if (path === '/v1/links') sendJson(response, 200, { links: this.#watch.links() })
    else if (path === '/v1/messaging') sendJson(response, 200, await this.#watch.messaging())
    else if (path === '/v1/presences') sendJson(response, 200, { presences: this.#watch.presences() })
    else if (path !== '/v1/events') await this.#showMember(path.slice('/v1/members/'.length), response)
    else if (streams.isFull) {
      response.setHeader('retry-after', '10')
      sendJson(response, 503, { error: 'Too many readers' })
    } else if (request.method === 'HEAD')
      response.writeHead(200, { 'content-type': 'text/event-stream' }).end()
    else streams.add(response, String(request.headers['last-event-id'] ?? ''))
  }

  async #showMember(encoded: string, response: ServerResponse): Promise<void> {
    const name = decoded(encoded)
    const member = name === undefined ? undefined : this.#watch.view.member(name)
    if (member === undefined) return sendJson(response, 404, { error: 'There is no member of this name' })
    const [paths, history] = await Promise.all([this.#watch.paths(), this.#watch.history(member.name)])
    const path = paths.find((record) => record.name === member.name) ?? null
    const links = this.#watch.links().filter((link) => link.member === member.name)
    sendJson(response, 200, { member, path, history, links })
  }

  /** Replaces the token by a cookie, which scripts of the page cannot read. */
  #keepToken(request: IncomingMessage, response: ServerResponse): void {
    if (this.#rules.token !== undefined) {
      const { name, value } = cookieOf(this.#rules.token, secrets)
      const isEncrypted = 'encrypted' in request.socket || request.headers['x-forwarded-proto'] === 'https'
      const secure = isEncrypted ? '; Secure' : ''
      response.setHeader(
        'set-cookie',
        `${name}=${value}; HttpOnly; SameSite=Strict; Max-Age=${COOKIE_MAX_AGE_SECONDS}${secure}`,
      )
    }
    response.writeHead(204).end()
  }
}

async function sendPage({ headers }: IncomingMessage, response: ServerResponse): Promise<void> {
  const { html, gzipped, policy } = await loadPage()
  const isZipped = /\bgzip\b/.test(String(headers['accept-encoding']))
  response.writeHead(200, {
    'content-type': 'text/html; charset=utf-8',
    'content-security-policy': policy,
    vary: 'accept-encoding',
    ...(isZipped && { 'content-encoding': 'gzip' }),
  })
  response.end(isZipped ? gzipped : html)
}

const secrets: Secrets = {
  digest: (text) => createHash('sha256').update(text).digest('hex'),
  isSame: (one, other) => timingSafeEqual(hashOf(one), hashOf(other)),
}

function hashOf(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}

function decoded(text: string): string | undefined {
  try {
    return decodeURIComponent(text)
  } catch {
    return undefined
  }
}
