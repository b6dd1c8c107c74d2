/**
 * The address of `serveAgent()`. Of the processes of a share, one listens there. Each of the others
 * keeps a connection to it, and tries to listen when that connection closes.
 */

import { lstatSync } from 'node:fs'
import { sleep } from '../../system/timers.ts'
import { Backoff } from '../../util/backoff.ts'
import { type RpcAddress, RpcListener } from '../process/rpc-server.ts'
import type { ServedCluster } from '../served-cluster.ts'
import { AddressHolder } from './holder.ts'
import { recordOwner, removeStaleSocket, socketIdOf } from './socket-file.ts'

/**
 * The delay before an attempt to listen doubles between these bounds, and is shortened at random.
 */
const MIN_RETRY_MS = 25
const MAX_RETRY_MS = 1_000
const VERIFY_FILE_INTERVAL_MS = 1_000

interface Listening {
  readonly listener: RpcListener
  readonly socketId: string | undefined
  readonly removeOwner: (() => void) | undefined
}

export class AgentEndpoint {
  readonly #address: RpcAddress
  /** Undefined for ports and for the named pipes of Windows. */
  readonly #file: string | undefined
  readonly #log: (text: string) => void
  readonly #closing = new AbortController()
  #listening: Listening | undefined
  #holder: AddressHolder | undefined
  #keeping: Promise<void> | undefined

  constructor(address: RpcAddress, log: (text: string) => void) {
    this.#address = address
    this.#file = 'path' in address && process.platform !== 'win32' ? address.path : undefined
    this.#log = log
  }

  get listener(): RpcListener | undefined {
    return this.#listening?.listener
  }

  /** Rejects with the error of the system. */
  async listen(): Promise<void> {
    const file = this.#file
    if (file !== undefined) {
      await removeStaleSocket(file)
      // Closing a listener removes the file at its path, which may belong to another process now.
      if (socketIdOf(file) === undefined) void this.#stopListening()
    }
    // A failed attempt is not an error of the service.
    const listener = new RpcListener((text) => this.listener === listener && this.#log(text))
    await listener.listen(this.#address)
    // If the file was removed just now, the next attempt repairs what closing the old listener
    // breaks.
    void this.#stopListening()
    try {
      this.#listening = {
        listener,
        socketId: file && socketIdOf(file),
        removeOwner: file === undefined ? undefined : recordOwner(file),
      }
    } catch (error) {
      await listener.close()
      throw error
    }
  }

  /** Whether an error of `listen()` means that another process may listen there. */
  isTaken(error: unknown): boolean {
    const isInUse = error instanceof Error && 'code' in error && error.code === 'EADDRINUSE'
    const found = isInUse && this.#file ? lstatSync(this.#file, { throwIfNoEntry: false }) : undefined
    return isInUse && found?.isSocket() !== false
  }

  /** Listens whenever the address is free, until `close()`. `dialed`: the address for clients. */
  keepListening(member: ServedCluster, dialed: RpcAddress): void {
    // It rejects only when it is closed.
    this.#keeping = this.#keepListening(member, dialed).catch(() => undefined)
  }

  async close(): Promise<void> {
    this.#closing.abort()
    this.#holder?.close()
    // The second one closes the listener of an attempt that was in flight.
    await Promise.all([this.#stopListening(), this.#keeping])
    await this.#stopListening()
  }

  async #keepListening(member: ServedCluster, dialed: RpcAddress): Promise<void> {
    const { signal } = this.#closing
    const backoff = new Backoff(MIN_RETRY_MS, MAX_RETRY_MS)
    for (;;) {
      if (this.#listening !== undefined && this.#file === undefined) return
      // A cleaner of temporary files can remove the socket, and so can a process that found the
      // same stale socket at the same moment.
      while (this.#hasOwnFile()) await sleep(VERIFY_FILE_INTERVAL_MS, { signal })
      try {
        await this.listen()
        signal.throwIfAborted()
        this.listener?.open(member)
      } catch {
        signal.throwIfAborted()
        this.#holder = new AddressHolder(dialed)
        if (await this.#holder.closed) backoff.reset()
        await sleep(backoff.next(Math.random()), { signal })
      }
    }
  }

  #hasOwnFile(): boolean {
    const id = this.#listening?.socketId
    try {
      return this.#file !== undefined && id !== undefined && socketIdOf(this.#file) === id
    } catch {
      return false
    }
  }

  async #stopListening(): Promise<void> {
    const listening = this.#listening
    this.#listening = undefined
    listening?.removeOwner?.()
    await listening?.listener.close()
  }
}
