/**
 * The shutdown that `handleSignals()` starts.
 *
 *     drain, which closes the servers -> leave -> destroy their last connections -> shutdown -> `ended`
 */
import nodeCluster from 'node:cluster'
import { type ClusterInternals, INTERNALS, showClusterWarning } from '../cluster/internals.ts'
import { DEFAULT_DEADLINE_MS, type Drained, type DrainOptions } from '../cluster/lifecycle/drain.ts'
import { messageOf } from '../util/error-text.ts'
import { ClosingServers } from './closing-servers.ts'
import { showWarning } from './event-loop.ts'
import type { SignalSettings } from './signal-options.ts'
import { clearTimeout, performance, setImmediate, setTimeout, sleep } from './timers.ts'

/** The methods of a Cluster that `handleSignals()` uses. */
export interface SignalledCluster {
  drain(options: DrainOptions): Promise<Drained>
  leave(): Promise<unknown>
  shutdown(): Promise<void>
}

/** How long a worker of `node:cluster` can still receive connections after its shutdown. */
const LAST_CONNECTIONS_MS = 1_000

/** Windows kills a process 5 s after its console was closed, and the leave takes about 2 s. */
const CLOSED_CONSOLE_DRAIN_MS = 2_500

/** How long `close()` waits for `ended`, which may run a hook of a framework that awaits `close()`. */
const ENDED_TIMEOUT_MS = 5_000

const ENDED_CODES = ['ERR_CLUSTER_LEFT', 'ERR_CLUSTER_CLOSED']

interface Progress {
  /** Resolves right before `ended` is called. */
  readonly shutDown: Promise<void>
  /** Settles like the result of `ended`. */
  readonly ended: Promise<void>
}

export class GracefulStop {
  readonly #cluster: SignalledCluster
  readonly #internals: ClusterInternals | undefined
  readonly #settings: SignalSettings
  readonly #onEnded: () => void
  #servers: ClosingServers | undefined
  /** Undefined before the stop, and if the member leaves without a drain. */
  #drain: DrainOptions | undefined
  #progress: Progress | undefined
  #closed: Promise<void> | undefined
  #hasEnded = false

  /** `onEnded` is called when `ended` has finished or failed. */
  constructor(cluster: SignalledCluster, settings: SignalSettings, onEnded: () => void) {
    this.#cluster = cluster
    this.#internals = Object(cluster)[INTERNALS]
    this.#settings = settings
    this.#onEnded = onEnded
    this.#watchServers()
  }

  get hasBegun(): boolean {
    return this.#progress !== undefined
  }

  /** Whether `ended` has finished. */
  get hasEnded(): boolean {
    return this.#hasEnded
  }

  /** Begins the stop, unless it has begun. Resolves when `ended` has finished, however long that takes. */
  run(isConsoleClosed = false): Promise<void> {
    return this.#begin(isConsoleClosed).ended
  }

  /** Like `run()`, but gives up waiting for `ended` after a while. */
  close(): Promise<void> {
    // A leader's task may await this call. The drain stops waiting for a task that calls it.
    if (this.#drain !== undefined && this.#internals !== undefined)
      this.#cluster.drain(this.#drain).catch(() => undefined)
    this.#closed ??= this.#waitForEnded(this.#begin(false))
    return this.#closed
  }

  breakOffSubscriptions(): void {
    this.#servers?.breakOffSubscriptions()
  }

  /** Leaves the servers as they are, until the stop begins. */
  release(): void {
    if (this.hasBegun) return
    this.#servers?.release()
    this.#servers = undefined
  }

  #begin(isConsoleClosed: boolean): Progress {
    if (this.#progress === undefined) {
      const shutDown = this.#shutDown(isConsoleClosed)
      const ended = shutDown.then(() => this.#callEnded()).finally(this.#onEnded)
      this.#progress = { shutDown, ended }
    }
    return this.#progress
  }

  async #shutDown(isConsoleClosed: boolean): Promise<void> {
    const cluster = this.#cluster
    const servers = this.#watchServers()
    this.#drain = this.#readDrain()
    const limits = isConsoleClosed ? shortened(this.#drain ?? {}) : (this.#drain ?? {})
    const closeDelay = isConsoleClosed ? 0 : this.#settings.closeDelay
    const endsAt = performance.now() + (limits.deadline ?? DEFAULT_DEADLINE_MS)
    const drain = servers ? { ...limits, until: servers.around(limits.until, closeDelay) } : limits
    // An error, such as a failed leave after a crash, must not keep the process alive.
    const drained = this.#drain && (await cluster.drain(drain).catch((error) => this.#onDrainError(error)))
    const left = cluster.leave().catch(() => undefined)
    // Responses also get their time if no drain has waited for them.
    if (servers !== undefined && !(drained && servers.hasBegun)) await servers.closeBy(endsAt, closeDelay)
    await left
    // The shutdown ends iterators, and a framework would tell their clients that the subscription is complete.
    servers?.destroy()
    await cluster.shutdown().catch(() => undefined)
    // The primary of `node:cluster` may have sent connections before it learned that the server was
    // closed. This process must hand them back, or they would never be served.
    if (nodeCluster.worker?.isConnected()) await sleep(LAST_CONNECTIONS_MS)
    // The channel to a parent process would keep this process alive.
    process.channel?.unref()
  }

  async #callEnded(): Promise<void> {
    if (this.#settings.ended === undefined) return
    await this.#settings.ended()
    this.#hasEnded = true
    // `ended` may have raised a signal, which is lost if the listeners are removed before the event loop has read it.
    await new Promise((resolve) => setImmediate(() => setImmediate(resolve)))
  }

  async #waitForEnded({ shutDown, ended }: Progress): Promise<void> {
    await shutDown
    let timer: NodeJS.Timeout | undefined
    const timeout = new Promise<'late'>((resolve) => (timer = setTimeout(resolve, ENDED_TIMEOUT_MS, 'late')))
    const result = await Promise.race([ended, timeout]).finally(() => clearTimeout(timer))
    if (result !== 'late') return
    // The member's log is closed, and the application may exit right after this call.
    console.error(
      `folkmoot: close() of handleSignals() has stopped waiting for ended after ${ENDED_TIMEOUT_MS} ms. ` +
        'If ended runs a hook that awaits close(), the two wait for each other',
    )
    ended.catch((error) => console.error('folkmoot: ended of handleSignals() has failed:', error))
  }

  #watchServers(): ClosingServers | undefined {
    if (this.#settings.servers.length > 0)
      this.#servers ??= new ClosingServers(this.#settings, (message) => this.#warn(message))
    return this.#servers
  }

  #readDrain(): DrainOptions | undefined {
    try {
      return this.#settings.readDrain?.()
    } catch (error) {
      this.#warn(`handleSignals: a getter of the option drain threw: ${messageOf(error)}`)
      return {}
    }
  }

  #onDrainError(error: unknown): undefined {
    // The application may have ended the member itself. Then only `until` is left undone.
    const hasEnded = ENDED_CODES.includes(Object(error).code)
    if (!hasEnded || this.#drain?.until !== undefined)
      this.#warn(`handleSignals: the drain was skipped or interrupted: ${messageOf(error)}`)
  }

  #warn(message: string): void {
    if (this.#internals === undefined) showWarning(message)
    else showClusterWarning(this.#internals, message)
  }
}

function shortened(drain: DrainOptions): DrainOptions {
  return { ...drain, deadline: Math.min(drain.deadline ?? Infinity, CLOSED_CONSOLE_DRAIN_MS) }
}
