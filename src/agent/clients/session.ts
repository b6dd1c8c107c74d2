/**
 * The connection of one RPC client, as Serf's `IPCClient`. Requests run one after the other.
 * Records of streams, monitors and queries are sent in between.
 *
 *     bytes --> reader --> header --> [body] --> command --> response --> next header
 *
 * While a request runs, nothing more is read from the connection.
 */

import { messageOf } from '../../util/error-text.ts'
import * as commands from '../commands/index.ts'
import { type Caller, type Command, commandNamed } from '../rpc/commands.ts'
import { HangUp, RpcError } from '../rpc/errors.ts'
import { RpcMalformed, RpcReader } from '../rpc/reader.ts'
import {
  RESPONSE_HEADER,
  type RequestHeader,
  RPC_VERSION,
  readRequestHeader,
  type U64,
} from '../rpc/records.ts'
import { RpcWriter } from '../rpc/writer.ts'
import type { ServedCluster } from '../served-cluster.ts'
import { type ClientSocket, MAX_UNREAD_BYTES } from './push-queue.ts'
import { RpcSubscriptions, type WriteBody } from './subscriptions.ts'

/**
 * The size limits for a value before and after authentication. No request comes near the second.
 */
const MAX_PRE_AUTH_BYTES = 512
const MAX_REQUEST_BYTES = 1024 * 1024
/** Milliseconds before the response to a wrong token. This slows down guessing. */
const WRONG_TOKEN_DELAY_MS = 250
const TOKEN_REQUIRED =
  'Key commands need a token: set rpc_auth in the configuration of the agent, or the option token of serveAgent()'

export class RpcSession implements Caller {
  readonly agent: ServedCluster
  readonly commands = commands
  readonly subscriptions: RpcSubscriptions
  readonly #link: ClientSocket
  readonly #reader = new RpcReader(MAX_PRE_AUTH_BYTES)
  readonly #writer = new RpcWriter()
  #header: RequestHeader = { command: '', seq: 0 }
  /** The command whose body comes next. */
  #expected: Command<unknown, unknown> | undefined
  #isBusy = false
  /** Whether requests wait until the client has read its responses. */
  #isHeldUp = false
  #isOver = false
  #version = 0
  #isAuthenticated = false

  constructor(agent: ServedCluster, link: ClientSocket) {
    this.agent = agent
    this.#link = link
    this.subscriptions = new RpcSubscriptions(agent, link, (seq, write) => this.#message(seq, '', write))
    if (!this.#needsAuth) this.#reader.limit = MAX_REQUEST_BYTES
    agent.log('INFO', `agent.ipc: Accepted client: ${link.peer}`)
    agent.agentMetrics.count('agent.ipc.accept')
  }

  /**
   * Whether the client has sent its handshake. With too many connections, those without one are
   * closed first.
   */
  get hasShakenHands(): boolean {
    return this.#version !== 0
  }

  onData(bytes: Uint8Array): void {
    if (this.#isOver) return
    this.#reader.push(bytes)
    this.#run()
  }

  /** The connection accepts bytes again. */
  onDrained(): void {
    this.subscriptions.onDrained()
    if (!this.#isHeldUp) return
    this.#isHeldUp = false
    if (this.#isBusy || this.#isOver) return
    this.#link.resume()
    this.#run()
  }

  /**
   * The connection has closed. Its streams and monitors stop, and its queries run until their
   * deadline.
   */
  onClosed(): void {
    if (this.#isOver) return
    this.#isOver = true
    this.subscriptions.close()
  }

  /** Closes the connection. */
  close(): void {
    this.onClosed()
    this.#link.close()
  }

  get #needsAuth(): boolean {
    return this.agent.config.rpcAuth !== ''
  }

  get seq(): U64 {
    return this.#header.seq
  }

  #run(): void {
    try {
      while (!this.#isBusy && !this.#isOver) {
        // The responses for a client that does not read would fill the memory.
        if (this.#link.waiting() > MAX_UNREAD_BYTES) {
          this.#isHeldUp = true
          return this.#link.pause()
        }
        const next = this.#reader.next()
        if (next === undefined) return
        this.#take(next.value)
      }
    } catch (error) {
      if (!(error instanceof RpcMalformed)) throw error
      const what =
        this.#expected === undefined
          ? 'failed to decode request header'
          : 'Failed to evaluate request: decode failed'
      this.#onFault(`${what}: ${error.message}`)
    }
  }

  #onFault(reason: string): void {
    this.agent.log('ERR', `agent.ipc: ${reason}`)
    this.close()
  }

  #take(value: unknown): void {
    if (this.#expected === undefined) return this.#takeHeader(value)
    this.#call(this.#expected, value)
    this.#expected = undefined
  }

  #takeHeader(value: unknown): void {
    this.#header = readRequestHeader(value, this.#header)
    const { command: name, seq } = this.#header
    const command = commandNamed(name)
    if (this.#version === 0 && name !== 'handshake') {
      this.#answer(seq, 'Handshake required')
      return this.#onFault('Failed to evaluate request: Handshake required')
    }
    this.agent.agentMetrics.count('agent.ipc.command')
    if (this.#needsAuth && !this.#isAuthenticated && command?.isOpen !== true) {
      this.agent.log('WARN', 'agent.ipc: Client sending commands before auth')
      return this.#answer(seq, 'Authentication required')
    }
    if (command === undefined) {
      this.#answer(seq, 'Unsupported command')
      return this.#onFault(`Failed to evaluate request: command '${name}' not recognized`)
    }
    if (command.request !== undefined) this.#expected = command
    else this.#call(command, null)
  }

  #call(command: Command<unknown, unknown>, body: unknown): void {
    const { seq } = this
    const request = command.request?.read(body)
    /** Without a value, the body is the record whose fields are all missing. */
    const answer = (error: string, value?: unknown) => {
      const { response } = command
      this.#answer(seq, error, response && ((writer) => response.write(writer, value ?? response.read(null))))
    }
    const failed = (error: unknown) => {
      if (error instanceof HangUp) return this.#onFault(`Failed to evaluate request: ${error.message}`)
      answer(messageOf(error), error instanceof RpcError ? error.body : undefined)
    }
    // A client that gets here has sent the token, if there is one.
    if (command.needsTrust && !this.#needsAuth && !this.#link.isPrivate) return answer(TOKEN_REQUIRED)
    let outcome: unknown
    try {
      outcome = command.run(this, request)
    } catch (error) {
      return failed(error)
    }
    if (!(outcome instanceof Promise)) return answer('', outcome)
    this.#isBusy = true
    this.#link.pause()
    void outcome
      .then((value) => answer('', value), failed)
      .finally(() => {
        this.#isBusy = false
        if (this.#isOver) return
        this.#link.resume()
        this.#run()
      })
  }

  handshake(version: number): void {
    if (version !== RPC_VERSION) throw new Error('Unsupported IPC version')
    if (this.#version !== 0) throw new Error('Handshake already performed')
    this.#version = version
  }

  auth(token: string): void | Promise<void> {
    if (this.agent.environment.isSame(token, this.agent.config.rpcAuth)) {
      this.#isAuthenticated = true
      this.#reader.limit = MAX_REQUEST_BYTES
      return
    }
    return new Promise((_resolve, reject) => {
      this.agent.environment.schedule(WRONG_TOKEN_DELAY_MS, () =>
        reject(new Error('Invalid authentication token')),
      )
    })
  }

  #answer(seq: U64, error: string, write?: WriteBody): void {
    if (!this.#isOver) this.#link.write(this.#message(seq, error, write))
  }

  #message(seq: U64, error: string, write?: WriteBody): Uint8Array {
    this.#writer.reset()
    RESPONSE_HEADER.write(this.#writer, { error, seq })
    write?.(this.#writer)
    return this.#writer.copy()
  }
}
