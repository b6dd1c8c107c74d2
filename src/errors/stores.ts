/**
 * Errors of Consul, etcd and PostgreSQL. They arise on the application's own thread. None shows a
 * token, a password or a key.
 */
import { FolkmootError } from './errors.ts'

/** The outcome at one address of a store. */
export interface EndpointOutcome {
  readonly url: string
  readonly error: string
}

/**
 * The store is unreachable, has no leader, is full or overloaded, or another service responds at its
 * address. A write may have taken effect.
 */
export class StoreUnavailable extends FolkmootError {
  static override readonly name: string = 'StoreUnavailable'
  /** Each address that was tried. */
  readonly endpoints: readonly EndpointOutcome[]

  constructor(store: string, endpoints: readonly EndpointOutcome[]) {
    const errors = endpoints.map(({ url, error }) => `${url} (${error})`).join(', ')
    super('ERR_STORE_UNAVAILABLE', `${store} is unavailable: ${errors}`)
    this.endpoints = endpoints
  }
}

/**
 * The store rejected a request: the token is missing, unknown or lacks a permission, or a value is
 * too large. The request had no effect.
 */
export class StoreRefused extends FolkmootError {
  static override readonly name: string = 'StoreRefused'
  /** The HTTP status, or 0 for PostgreSQL. */
  readonly status: number
  /** The reason, in the words of the store. */
  readonly detail: string

  constructor(store: string, request: string, status: number, detail: string) {
    super('ERR_STORE_REFUSED', `${store} refused ${request}${status === 0 ? '' : ` (${status})`}: ${detail}`)
    this.status = status
    this.detail = detail
  }
}

/**
 * The term of a leader is over: another member may lead now. A write that was refused did nothing.
 */
export class TermOver extends FolkmootError {
  static override readonly name: string = 'TermOver'

  constructor(lead: string, reason: string) {
    super('ERR_TERM_OVER', `the term as leader of ${JSON.stringify(lead)} is over: ${reason}`)
  }
}

/** Consul's servers have this member in their pool, and not in the catalog. */
export class NotListed extends FolkmootError {
  static override readonly name: string = 'NotListed'

  constructor(node: string, reason: string) {
    super('ERR_NOT_LISTED', `${node} is not in Consul's catalog: ${reason}`)
  }
}
