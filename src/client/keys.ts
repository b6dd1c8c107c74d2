/**
 * `client.keys`: changes of the keys that all members encrypt with. The agent asks all members, and
 * its clients get the result.
 */
import type { AgentKeyResult } from '../errors/agent.ts'
import { assertKnownOptions } from '../options/checks.ts'
import { checkKey } from '../options/key.ts'
import type { Connections } from './connections.ts'

export interface KeyOptions {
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

  /** Lets every member encrypt with a key that is installed. Rejects as `install` does. */
  use(key: string | Uint8Array, options: KeyOptions = {}): Promise<AgentKeyResult> {
    return this.#change('use', key, options)
  }

  /** Removes a key that is not in use from every member. Rejects as `install` does. */
  remove(key: string | Uint8Array, options: KeyOptions = {}): Promise<AgentKeyResult> {
    return this.#change('remove', key, options)
  }

  /** All keys of all members. Rejects as `install` does. */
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
    const text = Buffer.from(checkKey('key', key)).toString('base64')
    return this.#connections.callApart(call, (agent) => agent.changeKey(operation, text), options.signal)
  }
}
