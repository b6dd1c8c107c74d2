/**
 * Tracks the agent's reports about one query. An agent ends a query only at its deadline. Here it
 * ends sooner, as in a `Cluster`, once all selected members have responded.
 */
import type { QueryAnswer, QueryProgress, QueryRequest } from '../mail/commands.ts'
import type { QuerySink } from './agent-session.ts'
import type { Member } from './member.ts'

export class QueryReports implements QuerySink {
  readonly #query: number
  readonly #request: QueryRequest
  readonly #report: (progress: QueryProgress) => void
  readonly #answered = new Set<string>()
  readonly #acknowledged = new Set<string>()
  /** Names of the members that were asked; undefined until they are known. */
  #asked: readonly string[] | undefined

  constructor(query: number, request: QueryRequest, report: (progress: QueryProgress) => void) {
    this.#query = query
    this.#request = request
    this.#report = report
  }

  answered(answer: QueryAnswer): void {
    this.#answered.add(answer.from)
    this.#report({ type: 'query-answers', query: this.#query, answers: [answer], acks: [] })
    this.#endIfDone()
  }

  acknowledged(from: string): void {
    this.#acknowledged.add(from)
    this.#report({ type: 'query-answers', query: this.#query, answers: [], acks: [from] })
    this.#endIfDone()
  }

  ended(): void {
    this.#report({ type: 'query-ended', query: this.#query, how: 'deadline', silent: [] })
  }

  /**
   * Only the agent can tell whose tags match a pattern, so such a query runs until its deadline.
   */
  sentTo(members: readonly Member[]): void {
    const { nodes, tags } = this.#request
    if (Object.keys(tags).length > 0) return
    const names = members.filter(({ status }) => status === 'alive').map(({ name }) => name)
    this.#asked = nodes.length === 0 ? names : names.filter((name) => nodes.includes(name))
    this.#endIfDone()
  }

  #endIfDone(): void {
    const asked = this.#asked
    if (asked === undefined || asked.length === 0 || this.#answered.size < asked.length) return
    const { requestAck } = this.#request
    const isDone = (name: string) => this.#answered.has(name) && (!requestAck || this.#acknowledged.has(name))
    if (asked.every(isDone))
      this.#report({ type: 'query-ended', query: this.#query, how: 'answered', silent: [] })
  }
}
