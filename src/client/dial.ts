/** Connects to an agent over TCP, a socket file or a named pipe. */
import { connect } from 'node:net'
import type { AgentAddress } from '../agent/service/address.ts'
import { setImmediate } from '../system/timers.ts'
import { AgentSession } from './agent-session.ts'
import type { Hold } from './hold.ts'

const KEEP_ALIVE_MS = 10_000

/** One read holds up to 150 events, so that a burst does not block the application. */
const MAX_READ_BYTES = 8_192

// Fake timers of a test runner replace it.
export const date = Date.now.bind(Date)

export interface Dial {
  readonly address: AgentAddress
  /** Read for each connection, since it may change. */
  token(): string | PromiseLike<string>
  readonly hold: Hold
}

/**
 * Connects, performs the handshake, authenticates, and resolves with the result of `prepare`, all
 * within the timeout. `over` aborts the attempt, and later the connection. `ended` is called once
 * with the reason when the connection closes.
 */
export async function dial<Value>(
  { address, token, hold }: Dial,
  timeout: number,
  prepare: (agent: AgentSession) => Value | Promise<Value>,
  ended: (reason: unknown) => void = () => undefined,
  over?: AbortSignal,
): Promise<Value> {
  const stop = new AbortController()
  const abort = () => stop.abort(over?.reason)
  over?.addEventListener('abort', abort, { once: true })
  const cancelTimeout = hold.schedule(timeout, () => stop.abort(new Error(`no answer within ${timeout} ms`)))

  const open = async () => {
    const secret = await token()
    stop.signal.throwIfAborted()
    const socket = connect({
      ...address,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: KEEP_ALIVE_MS,
    })
    const agent = new AgentSession({
      write: (bytes) => {
        socket.write(bytes)
      },
      close: () => socket.destroy(),
    })
    hold.add(socket)
    const read = (bytes: Uint8Array) => {
      agent.onData(bytes.subarray(0, MAX_READ_BYTES), date())
      if (bytes.length <= MAX_READ_BYTES) return socket.resume()
      socket.pause()
      return setImmediate(() => read(bytes.subarray(MAX_READ_BYTES)))
    }
    socket.on('data', read)
    socket.on('error', (error) => agent.onEnded(error))
    socket.on('close', () => {
      hold.delete(socket)
      over?.removeEventListener('abort', abort)
      agent.onEnded()
      void agent.endReason().then(ended)
    })
    stop.signal.addEventListener('abort', () => agent.close(), { once: true })
    try {
      await agent.greet(secret)
      return await prepare(agent)
    } catch (error) {
      agent.close()
      throw error
    }
  }
  // The token function may never return.
  const stopped = new Promise<never>((_resolve, reject) => {
    stop.signal.addEventListener('abort', () => reject(stop.signal.reason), { once: true })
  })
  try {
    return await Promise.race([stopped, open()])
  } finally {
    cancelTimeout()
  }
}
