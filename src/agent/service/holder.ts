/** A connection to the process that listens at the address of `serveAgent()`. */
import { connect } from 'node:net'
import type { RpcAddress } from '../process/rpc-server.ts'
import { RpcClient, RpcClosed } from '../rpc/client.ts'
import { RpcMalformed } from '../rpc/reader.ts'
import { RPC_VERSION } from '../rpc/records.ts'

/** `unknown`: it does not respond, or rejects the token, which a deployment may have changed. */
export type Identity = 'same-member' | 'other' | 'unknown'

export class AddressHolder {
  /** Resolves when the connection has closed, with whether its handshake had succeeded. */
  readonly closed: Promise<boolean>
  readonly #rpc: RpcClient
  readonly #handshake: Promise<void>

  constructor(address: RpcAddress) {
    const socket = connect(address).unref()
    const rpc = new RpcClient({ write: (bytes) => void socket.write(bytes), close: () => socket.destroy() })
    this.#rpc = rpc
    // The listener closes idle connections that have no handshake.
    this.#handshake = rpc.call('handshake', RPC_VERSION)
    const hasShakenHands = this.#handshake.then(
      () => true,
      () => false,
    )
    socket.on('data', (bytes) => rpc.onData(bytes))
    socket.on('error', (error) => rpc.onEnded(error))
    this.closed = new Promise((resolve) => {
      socket.once('close', () => {
        rpc.onEnded()
        resolve(hasShakenHands)
      })
    })
  }

  /**
   * Whether the process serves the member of this name. Stays pending while it does not respond.
   */
  async identify(name: string, token: string): Promise<Identity> {
    try {
      await this.#handshake
      if (token !== '') await this.#rpc.call('auth', token)
      const { agent } = await this.#rpc.call('stats')
      return agent?.name === name ? 'same-member' : 'other'
    } catch (error) {
      return error instanceof RpcClosed && error.cause instanceof RpcMalformed ? 'other' : 'unknown'
    }
  }

  close(): void {
    this.#rpc.close()
  }
}
