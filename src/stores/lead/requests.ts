/** Requests to a store over HTTP, and fields of its answers. */

export interface StoreRequest {
  /** Default POST. */
  readonly method?: 'GET' | 'PUT' | 'POST'
  readonly path: string
  /** Sent as JSON. */
  readonly body?: unknown
  /** Longest wait for the answer, in milliseconds. */
  readonly timeout: number
  readonly signal?: AbortSignal
  /** The headers that show who asks. */
  readonly authorization?: Authorization
  /** A text of the body that no message may show. A proxy may repeat the request in its answer. */
  readonly secret?: string
  /**
   * True for a whole answer to this request, and false for what another server says with the same
   * status. Default: all are taken.
   */
  readonly isAnswer?: (answer: StoreAnswer) => boolean
  /**
   * The store answers when something changes. The request resolves without a body when nothing has
   * changed within the timeout, and when the connection was cut after a while: proxies do that.
   */
  readonly waits?: boolean
  /**
   * Chooses a value from an answer that is an endless row of JSON values. For requests that wait.
   */
  readonly until?: (value: unknown) => boolean
}

export type Authorization = Readonly<Record<string, string>>

export interface StoreAnswer {
  /** The HTTP status. */
  readonly status: number
  /** The value that the JSON stands for; the text where it is none. */
  readonly body: unknown
  /** The header `X-Consul-Index`, 0 without one. */
  readonly index: number
}

/**
 * Asks the servers of a store, one after the other. Resolves when one did what was asked, or says
 * what is unmet: see `answers.ts`. Rejects with StoreUnavailable when none did now, with
 * StoreRefused, and with the reason of the signal.
 */
export type AskStore = (request: StoreRequest) => Promise<StoreAnswer>

/** The value at a path of property names and places in lists; undefined where there is none. */
export function valueAt(value: unknown, ...path: (string | number)[]): unknown {
  let at = value
  for (const name of path) {
    if (typeof at !== 'object' || at === null) return undefined
    at = Reflect.get(at, name)
  }
  return at
}

/** The text at a path; empty where there is none. */
export function textAt(value: unknown, ...path: (string | number)[]): string {
  const text = valueAt(value, ...path)
  return typeof text === 'string' ? text : ''
}

/** The whole number at a path, which JSON has as a number or a text; 0 where there is none. */
export function integerAt(value: unknown, ...path: (string | number)[]): bigint {
  const number = valueAt(value, ...path)
  const isInteger = typeof number === 'string' ? /^\d+$/.test(number) : Number.isSafeInteger(number)
  return isInteger ? BigInt(String(number)) : 0n
}

/** The list at a path; empty where there is none. */
export function listAt(value: unknown, ...path: (string | number)[]): readonly unknown[] {
  const list = valueAt(value, ...path)
  return Array.isArray(list) ? list : []
}

export function toBase64(text: string): string {
  return Buffer.from(text).toString('base64')
}

export function fromBase64(text: string): string {
  return Buffer.from(text, 'base64').toString()
}
