/** `client.agent`: the agent itself, which other applications on the host may use too. */

import { assertKnownOptions, assertSignal } from '../options/validation.ts'
import { copyOf } from '../util/copy.ts'
import { errorOf, type MemberPatterns } from './agent-session.ts'
import type { Connections } from './connections.ts'
import { type Member, memberOf } from './member.ts'

export type LogLevel = 'trace' | 'debug' | 'info' | 'warn' | 'err'

export interface MonitorOptions {
  /** The minimum log level. Default `info`. */
  level?: LogLevel | undefined
  /** Ends the iteration. */
  signal?: AbortSignal | undefined
}

export interface AgentControlContext {
  readonly connections: Connections
  /** The agent's address, for errors. */
  readonly address: string
  /** Aborts when the client is closed. */
  readonly closed: AbortSignal
  /** Called with true when a reader begins to follow the log, and with false when it ends. */
  waits(isWaiting: boolean): void
}

export class AgentControl {
  readonly #context: AgentControlContext

  /** @internal */
  constructor(context: AgentControlContext) {
    this.#context = context
  }

  /**
   * The agent's current member list. It can be newer than `members()`, which is updated by the
   * agent's events. A pattern must match the whole value. An agent closes the connection on an
   * invalid pattern.
   */
  async members(patterns: MemberPatterns = {}): Promise<readonly Member[]> {
    assertKnownOptions('agent.members', patterns, ['name', 'status', 'tags'])
    const wanted = copyOf(patterns)
    const records = await this.#context.connections.callApart('agent.members', (agent) =>
      agent.matching(wanted),
    )
    return records.flatMap((record) => memberOf(record) ?? [])
  }

  /**
   * Lines of the agent's log, beginning with the last 512. If the reader is slow, the oldest lines
   * beyond 512 are dropped.
   */
  monitor(options: MonitorOptions = {}): AsyncGenerator<string, void> {
    return this.#monitor(copyOf(options))
  }

  async *#monitor(options: MonitorOptions): AsyncGenerator<string, void> {
    assertKnownOptions('agent.monitor', options, ['level', 'signal'])
    const { level = 'info', signal } = options
    assertSignal('agent.monitor', signal)
    const { connections, closed, address, waits } = this.#context
    const over = signal === undefined ? closed : AbortSignal.any([signal, closed])
    if (over.aborted) return
    const agent = await connections.open('agent.monitor', over)
    waits(true)
    try {
      yield* await agent.monitor(level)
      if (!over.aborted) throw errorOf('agent.monitor', address, await agent.endReason())
    } finally {
      waits(false)
      agent.close()
    }
  }

  /** Makes the agent leave the cluster and exit, which affects all of its clients. */
  leave(): Promise<void> {
    return this.#context.connections.callApart('agent.leave', (agent) => agent.leave())
  }
}
