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
import { REFUSALS, type Refusal, SESSION_HEADER } from './protocol.ts'

/** 30 days. */
const COOKIE_MAX_AGE_SECONDS = 2_592_000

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
      !/^\/v1\/(members(\/[^/]+)?|coordinates|links|messaging|presences|objects|events)$/.test(path)
    )
      return false
    for (const [name, value] of Object.entries(HEADERS)) response.setHeader(name, value)
    const allowed = isSession ? ['POST', 'DELETE'] : ['GET', 'HEAD']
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
    if (access !== 'granted') refuse(response, access)
    else if (isSession) this.#setCookie(request, response)
    else if (this.#watch.isOver) refuse(response, 'shutDown')
    else await this.#show(path, request, response)
    return true
  }

  async #show(path: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { view } = this.#watch
    if (path === '/v1/members') {
      const { self, now, members } = view.snapshot(Date.now())
      sendJson(response, 200, { self, now, members })
    } else if (path === '/v1/coordinates') {
      response.writeHead(200, { 'content-type': 'application/json' }).end(await this.#watch.pathsText())
    } else if (path === '/v1/links') sendJson(response, 200, { links: this.#watch.links() })
    else if (path === '/v1/messaging') sendJson(response, 200, await this.#watch.messaging())
    else if (path === '/v1/presences') sendJson(response, 200, { presences: this.#watch.presences() })
    else if (path === '/v1/objects') sendJson(response, 200, { kinds: this.#watch.objectKinds() })
    else if (path === '/v1/events') this.#showEvents(request, response)
    else await this.#showMember(path.slice('/v1/members/'.length), response)
  }

  #showEvents(request: IncomingMessage, response: ServerResponse): void {
    const { streams } = this.#watch
    if (this.#rules.token !== undefined) response.setHeader(SESSION_HEADER, 'token')
    if (streams.isFull) {
      response.setHeader('retry-after', '10')
      refuse(response, 'full')
    } else if (request.method === 'HEAD')
      response.writeHead(200, { 'content-type': 'text/event-stream' }).end()
    else streams.add(response, String(request.headers['last-event-id'] ?? ''))
  }

  async #showMember(encoded: string, response: ServerResponse): Promise<void> {
    const name = decoded(encoded)
    const member = name === undefined ? undefined : this.#watch.view.member(name)
    if (member === undefined) return refuse(response, 'unknownMember')
    const [paths, history] = await Promise.all([this.#watch.paths(), this.#watch.history(member.name)])
    const path = paths.find((record) => record.name === member.name) ?? null
    const links = this.#watch.links().filter((link) => link.member === member.name)
    sendJson(response, 200, { member, path, history, links })
  }

  /** POST replaces the token by a cookie, which scripts of the page cannot read. DELETE removes it. */
  #setCookie(request: IncomingMessage, response: ServerResponse): void {
    if (this.#rules.token !== undefined) {
      const { name, value } = cookieOf(this.#rules.token, secrets)
      const [content, maxAge] = request.method === 'POST' ? [value, COOKIE_MAX_AGE_SECONDS] : ['', 0]
      const secure = isOverHttps(request) ? '; Secure' : ''
      response.setHeader(
        'set-cookie',
        `${name}=${content}; HttpOnly; SameSite=Strict; Max-Age=${maxAge}${secure}`,
      )
    }
    response.writeHead(204).end()
  }
}

function refuse(response: ServerResponse, refusal: Refusal): void {
  const { status, error } = REFUSALS[refusal]
  sendJson(response, status, { error })
}

/** Behind a proxy that sets no header, only the browser's `Origin` shows it. */
function isOverHttps({ socket, headers }: IncomingMessage): boolean {
  if ('encrypted' in socket || headers['x-forwarded-proto'] === 'https') return true
  return headers.origin?.startsWith('https:') === true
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
