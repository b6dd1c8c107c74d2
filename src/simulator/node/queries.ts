/** The queries of a simulated application, and its responses to the queries of others. */
import type {
  DispatchCommand,
  QueryAnswer,
  QueryEnding,
  QueryProgress,
  QueryRequest,
} from '../../mail/commands.ts'
import type { QueryRecord } from '../../mail/query-records.ts'

/** A query and its results so far. */
export interface SimulatedQuery {
  readonly answers: QueryAnswer[]
  readonly acks: string[]
  /** Undefined while the query runs. */
  ended: { silent: readonly string[]; how: QueryEnding } | undefined
}

export const DEFAULT_REQUEST: QueryRequest = {
  name: 'query',
  payload: null,
  nodes: [],
  tags: {},
  requestAck: false,
  relayFactor: 0,
  timeout: 0,
}

export class SimulatedQueries {
  /** Running queries. */
  readonly #open = new Map<number, SimulatedQuery>()
  #asked = 0
  readonly #send: (command: DispatchCommand) => void
  /** The response of the application to a query; undefined for none. */
  answer: (query: QueryRecord) => Uint8Array | undefined = () => undefined

  constructor(send: (command: DispatchCommand) => void) {
    this.#send = send
  }

  ask(request: Partial<QueryRequest>): SimulatedQuery {
    const query: SimulatedQuery = { answers: [], acks: [], ended: undefined }
    this.#open.set(this.#asked, query)
    this.#send({ type: 'query', query: this.#asked, request: { ...DEFAULT_REQUEST, ...request } })
    this.#asked += 1
    return query
  }

  /** Adds the progress of a query. */
  onProgress(mail: QueryProgress): void {
    const query = this.#open.get(mail.query)
    if (query === undefined) return
    if (mail.type === 'query-ended') {
      query.ended = { silent: mail.silent, how: mail.how }
      this.#open.delete(mail.query)
    } else {
      query.answers.push(...mail.answers)
      query.acks.push(...mail.acks)
    }
  }

  /** Responds to a query of any member, including this one. */
  respond(query: QueryRecord): void {
    const payload = this.answer(query)
    if (payload === undefined) return
    const { lamportTime, id } = query
    this.#send({ type: 'respond', lamportTime, queryId: id, payload })
  }
}
