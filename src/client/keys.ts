/**
 * `client.keys`: changes the cluster's encryption keys. The agent queries all members, and returns
 * the result.
 */
import type { AgentKeyResult } from '../errors/agent.ts'
import { validateKey } from '../options/key.ts'
import { assertKnownOptions } from '../options/validation.ts'
import type { Connections } from './connections.ts'

export interface KeyOptions {
  /** Ends the wait. Members that have already made the change keep it. */
  signal?: AbortSignal | undefined
}

export class Keys {
  readonly #connections: Connections

  /** @internal */
  constructor(connections: Connections) {
    this.#connections = connections
  }

  /**
   * Adds a key to the keyring of every member. Rejects with InvalidOption for a malformed key, and
   * with KeysUnconfirmed, which has the partial result, unless all members confirm.
   */
  install(key: string | Uint8Array, options: KeyOptions = {}): Promise<AgentKeyResult> {
    return this.#change('install', key, options)
  }

  /** Makes every member encrypt with an installed key. Rejects like `install`. */
  use(key: string | Uint8Array, options: KeyOptions = {}): Promise<AgentKeyResult> {
    return this.#change('use', key, options)
  }

  /** Removes a key that is not in use from every member. Rejects like `install`. */
  remove(key: string | Uint8Array, options: KeyOptions = {}): Promise<AgentKeyResult> {
    return this.#change('remove', key, options)
  }

  /** Lists the keys of all members. Rejects like `install`. */
  async list(options: KeyOptions = {}): Promise<AgentKeyResult> {
    assertKnownOptions('keys.list', options, ['signal'])
    return this.#connections.callApart('keys.list', (agent) => agent.listKeys(), options.signal)
  }

  async #change(
    operation: 'install' | 'use' | 'remove',
    key: string | Uint8Array,
    options: KeyOptions,
  ): Promise<AgentKeyResult> {
    const call = `keys.${operation}`
    assertKnownOptions(call, options, ['signal'])
    const text = Buffer.from(validateKey('key', key)).toString('base64')
    return this.#connections.callApart(call, (agent) => agent.changeKey(operation, text), options.signal)
  }
}
