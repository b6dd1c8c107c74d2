/**
 * The sessions of browsers. A cookie holds the ID and the end of its session, signed with the token, so
 * every process that has the token accepts it. A sign-out is remembered by the process that handles it.
 *
 * A browser also sends a cookie to the other ports of its host, and to the paths below its own. A sign-out
 * could not reach the dashboards there, so each `site`, the host and path of a dashboard, has its own cookie.
 * The signature covers the site too. A client names the site itself, so only different tokens keep it out of another.
 */
import { createHash, createHmac, randomUUID } from 'node:crypto'
import { BoundedSet } from '../util/bounded-map.ts'
import { isSameSecret } from './access.ts'

/** 30 days. */
const SESSION_SECONDS = 2_592_000
/** Beyond this limit, the oldest sign-out is forgotten. */
const MAX_ENDED_SESSIONS = 4_096

export interface Session {
  readonly id: string
  readonly expiresAt: number
}

export class Sessions {
  readonly #token: string
  readonly #ended = new BoundedSet<string>(MAX_ENDED_SESSIONS)

  constructor(token: string) {
    this.#token = token
  }

  /** Returns the header `Set-Cookie` of a new session. */
  begin(site: string, now: number): string {
    const content = `${randomUUID()}.${now + 1_000 * SESSION_SECONDS}`
    return this.#cookie(site, `${content}.${this.#sign(site, content)}`, SESSION_SECONDS)
  }

  /** Returns the header `Set-Cookie` that removes the cookie. */
  end(site: string, session: Session | undefined): string {
    if (session !== undefined) this.#ended.add(session.id)
    return this.#cookie(site, '', 0)
  }

  /** The open session in a header `Cookie`. */
  find(site: string, header: string, now: number): Session | undefined {
    const prefix = `${cookieNameOf(site)}=`
    for (const cookie of header.split(/; */).filter((one) => one.startsWith(prefix))) {
      const [id, end, signature = ''] = cookie.slice(prefix.length).split('.')
      const session = { id, expiresAt: Number(end) }
      if (isSameSecret(signature, this.#sign(site, `${id}.${end}`)) && this.isOpen(session, now))
        return session
    }
    return undefined
  }

  isOpen({ id, expiresAt }: Session, now: number): boolean {
    return now < expiresAt && !this.#ended.has(id)
  }

  #sign(site: string, content: string): string {
    return createHmac('sha256', this.#token).update(`folkmoot session ${content} ${site}`).digest('base64url')
  }

  /** Scripts of the page cannot read it. */
  #cookie(site: string, value: string, maxAgeSeconds: number): string {
    return `${cookieNameOf(site)}=${value}; HttpOnly; SameSite=Strict; Max-Age=${maxAgeSeconds}`
  }
}

function cookieNameOf(site: string): string {
  return `folkmoot-${createHash('sha256').update(site).digest('hex').slice(0, 8)}`
}
