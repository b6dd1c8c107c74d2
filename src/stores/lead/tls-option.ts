/**
 * The option `tls` of a store. After the call, some applications erase or reuse the object, and others
 * put renewed certificates into it. So connections use a copy, and the object's current certificates
 * are tried only when the copy fails.
 */
import { Socket } from 'node:net'
import { createSecureContext, type SecureContextOptions, TLSSocket } from 'node:tls'
import { isDeepStrictEqual } from 'node:util'
import { copyOf } from '../../util/copy.ts'
import { isGetter } from '../../util/getters.ts'
import { valueAt } from './requests.ts'

/**
 * Options for `tls.createSecureContext()`, or a function that returns them, for certificates that
 * are renewed.
 */
export type Certificates = SecureContextOptions | (() => SecureContextOptions)

/** A change of any other option, such as `rejectUnauthorized`, could weaken the verification. */
const TRUST_OPTIONS = ['ca', 'crl']
const IDENTITY_OPTIONS = ['cert', 'key', 'pfx', 'passphrase']

export class TlsOption {
  readonly #given: Certificates
  /** The values at the call, until renewed ones have succeeded. */
  copy: SecureContextOptions

  constructor(given: Certificates) {
    this.#given = given
    this.copy = copyValues(given, Object.keys(given))
  }

  /** The options for a new connection. */
  read(copy: SecureContextOptions = this.copy): SecureContextOptions {
    const given = this.#given
    if (typeof given === 'function') return given()
    const getters = Object.keys(given).filter((name) => isGetter(given, name))
    const entries = getters.map((name) => [name, readGetter(given, name, valueAt(copy, name))])
    return { ...copy, ...Object.fromEntries(entries.filter(([, value]) => value !== undefined)) }
  }

  /** A replacement for a copy that has failed. Undefined if the object has no other certificates. */
  renew(failed: SecureContextOptions): SecureContextOptions | undefined {
    const trusting = { ...failed, ...this.#filledValues(TRUST_OPTIONS) }
    const identified = { ...trusting, ...this.#filledValues(IDENTITY_OPTIONS) }
    if (isDeepStrictEqual(identified, failed)) return undefined
    const user = userOf(failed)
    if (user === undefined || userOf(identified) === user) return identified
    // The certificate was erased, or belongs to another user.
    return isDeepStrictEqual(trusting, failed) ? undefined : trusting
  }

  /** With an empty `ca`, Node.js would trust all public authorities. */
  #filledValues(names: readonly string[]): SecureContextOptions {
    const entries = Object.entries(copyValues(this.#given, names))
    return Object.fromEntries(entries.filter(([, value]) => value?.length > 0))
  }
}

/**
 * Returns the copied value while the getter is empty or throws. Without such a value, the error fails the
 * connection, because Node.js would trust all public authorities in place of a missing `ca`.
 */
function readGetter(given: object, name: string, copied: unknown): unknown {
  try {
    const value = valueAt(given, name)
    return isEmpty(value) ? copied : value
  } catch (error) {
    if (isEmpty(copied)) throw error
    return copied
  }
}

function isEmpty(value: unknown): boolean {
  return value === undefined || value === null || value === '' || valueAt(value, 'length') === 0
}

/** Leaves out what is undefined, and a getter that throws, as one does while its file is replaced. */
function copyValues(given: object, names: readonly string[]): SecureContextOptions {
  const entries = names.map((name) => {
    try {
      return [name, copyOf(valueAt(given, name))]
    } catch {
      return [name, undefined]
    }
  })
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined))
}

/** The common name of the client's certificate. Undefined without a usable certificate. */
function userOf(options: SecureContextOptions): string | undefined {
  try {
    const socket = new TLSSocket(new Socket(), { secureContext: createSecureContext(options) })
    const subject = valueAt(socket.getCertificate(), 'subject')
    socket.destroy()
    return subject === undefined ? undefined : String(valueAt(subject, 'CN') ?? '')
  } catch {
    return undefined
  }
}
