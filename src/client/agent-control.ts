/** `client.agent`: the agent itself, which other programs of the host may use too. */
import { assertKnownOptions, assertSignal } from '../options/checks.ts'
import { errorOf, type MemberPatterns } from './agent-session.ts'
import type { Connections } from './connections.ts'
import { type Member, memberOf } from './member.ts'

export type LogLevel = 'trace' | 'debug' | 'info' | 'warn' | 'err'

export interface MonitorOptions {
  /** The lowest level of the lines. Default `info`. */
  level?: LogLevel
  /** Ends the iteration. */
  signal?: AbortSignal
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
   * The members as the agent lists them now. The list can be newer than that of `members()`,
   * which changes with the events of the agent. A pattern must match the whole value. An agent
   * hangs up on an invalid one.
   */
  async members(patterns: MemberPatterns = {}): Promise<readonly Member[]> {
    assertKnownOptions('agent.members', patterns, ['name', 'status', 'tags'])
    const records = await this.#context.connections.callApart('agent.members', (agent) =>
      agent.matching(patterns),
    )
    return records.flatMap((record) => memberOf(record) ?? [])
  }

  /**
   * Lines of the agent's log, beginning with the last 512. If the reader is slow, the oldest lines
   * beyond 512 are dropped.
   */
  async *monitor(options: MonitorOptions = {}): AsyncGenerator<string, void> {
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

  /** The agent leaves the cluster and ends, for all programs that use it. */
  leave(): Promise<void> {
    return this.#context.connections.callApart('agent.leave', (agent) => agent.leave())
  }
}
