/**
 * An application's member, as controlled by RPC clients. Only the application can stop it, so
 * `leave` calls a function of the application.
 */
import type { Cluster } from '../cluster/cluster.ts'
import type { AgentLog } from './log.ts'
import { ServedCluster, type ServedEnvironment } from './served-cluster.ts'

export interface ProgramMemberOptions {
  /** The token that clients must show; empty for none. */
  readonly token: string
  /** Stops the member the way the application itself would. */
  readonly leave: (() => unknown) | undefined
  /** Resolves when the cluster is closed. */
  readonly closed: Promise<void>
  /** Replaces the tags of the member. With `share`, the change applies to all processes. */
  setTags(tags: Record<string, string>): Promise<void>
}

export class ProgramMember extends ServedCluster {
  readonly #leaveProgram: (() => unknown) | undefined
  readonly #closed: Promise<void>
  readonly #setTags: ProgramMemberOptions['setTags']
  #leaving: Promise<void> | undefined

  constructor(
    cluster: Cluster,
    { token, leave, closed, setTags }: ProgramMemberOptions,
    agentLog: AgentLog,
    environment: ServedEnvironment,
  ) {
    super(cluster, { rpcAuth: token, handlers: [] }, agentLog, environment)
    this.#leaveProgram = leave
    this.#closed = closed
    this.#setTags = setTags
  }

  /** Resolves when the member has left, which can take as long as the application's drain. */
  async leave(): Promise<void> {
    const leave = this.#leaveProgram
    if (leave === undefined)
      throw new Error('this member belongs to an application, and leaves when it exits: stop the application')
    // Several clients can ask for it. After an error, they can ask again.
    this.#leaving ??= this.#untilLeft(leave)
    try {
      await this.#leaving
    } catch (error) {
      this.#leaving = undefined
      throw error
    }
  }

  left(): void {}

  protected override setTags(tags: Record<string, string>): Promise<void> {
    return this.#setTags(tags)
  }

  async #untilLeft(leave: () => unknown): Promise<void> {
    const end = Promise.race([this.ownLeave.then(() => 'leaving'), this.#closed])
    // `leave` may also wait for the shutdown, which closes the connection for the response.
    await Promise.race([leave(), end])
    // The application has started this leave. A second call has the same result.
    if ((await end) === 'leaving') await this.cluster.leave()
  }
}
