/**
 * What an answer of a store over HTTP means. Consul and etcd have a table each: `stores/consul/answers.ts`
 * and `stores/etcd/answers.ts`. The first row that fits decides. Where none does, the status has its
 * meaning in HTTP (RFC 9110), by the table here.
 *
 * Anybody can answer at the address of a store: the page of a load balancer, or another
 * server after a move. So `done` and `unmet` count only if the request recognises its
 * answer, see `isAnswer`.
 */
import { StoreRefused } from '../../errors/stores.ts'
import { type StoreAnswer, type StoreRequest, textAt, valueAt } from './requests.ts'

export type ResponseKind =
  /** The store did what was asked. */
  | 'done'
  /**
   * The store did nothing: a key, a session or a lease is not there, or a check of the
   * transaction failed.
   */
  | 'unmet'
  /** The same request will never be taken. */
  | 'refused'
  /** The store does not know the token any more. With a new one the request may be taken. */
  | 'unauthenticated'
  /** Another server, or a later time, may do. */
  | 'later'
  /** It is not the store that answers. It may be there again later. */
  | 'foreign'

/** Status, words that the answer has, and meaning. `4xx` stands for 400 to 499. */
export type AnswerRow = readonly [status: number | '4xx' | '5xx', words: RegExp, meaning: ResponseKind]

export interface AnswerRules {
  /** The name of the store, for messages. */
  readonly store: string
  readonly rows: readonly AnswerRow[]
}

const ANY_TEXT = /^/

const HTTP: readonly AnswerRow[] = [
  [200, ANY_TEXT, 'done'],
  // Both say that the address is wrong for good. Other redirections are for now.
  [301, ANY_TEXT, 'refused'],
  [308, ANY_TEXT, 'refused'],
  // Proxies say so while no server is behind them.
  [404, ANY_TEXT, 'foreign'],
  [408, ANY_TEXT, 'later'],
  [425, ANY_TEXT, 'later'],
  [429, ANY_TEXT, 'later'],
  ['4xx', ANY_TEXT, 'refused'],
  ['5xx', ANY_TEXT, 'later'],
]

/** The token is unknown or old. Whoever has another one can ask again, see `withCredentials`. */
export class Unauthenticated extends Error {
  readonly refusal: StoreRefused

  constructor(refusal: StoreRefused) {
    super(refusal.message)
    this.refusal = refusal
  }
}

export function classify({ rows }: AnswerRules, { status, body }: StoreAnswer): ResponseKind {
  const words = serverMessageOf(body)
  const found = [...rows, ...HTTP].find(
    ([wanted, pattern]) =>
      (wanted === status || wanted === `${Math.floor(status / 100)}xx`) && pattern.test(words),
  )
  return found?.[2] ?? 'foreign'
}

/**
 * Gives the answer if the store did what was asked, or says what is unmet. Throws StoreRefused and
 * Unauthenticated, and other errors for what may pass. `shown` makes a text fit for messages.
 */
export function judged(
  rules: AnswerRules,
  request: StoreRequest,
  answer: StoreAnswer,
  shown: (text: string) => string = (text) => text,
): StoreAnswer {
  const { method = 'POST', path, isAnswer = () => true } = request
  const { status } = answer
  const meaning = classify(rules, answer)
  const detail = shown(serverMessageOf(answer.body))
  if (meaning === 'later') throw new Error(`${status}: ${detail}`)
  if (meaning === 'refused' || meaning === 'unauthenticated') {
    const refusal = new StoreRefused(rules.store, `${method} ${path.replace(/\?.*/, '')}`, status, detail)
    throw meaning === 'refused' ? refusal : new Unauthenticated(refusal)
  }
  if (meaning !== 'foreign' && isAnswer(answer)) return answer
  throw new Error(`${status}: this is not a response from ${rules.store}: ${detail}`)
}

/** The words of an answer: its text, or the messages in its JSON. */
export function serverMessageOf(body: unknown): string {
  if (typeof body === 'string') return body.trim()
  const errors = valueAt(body, 'Errors')
  const messages = [
    textAt(body, 'message'),
    textAt(body, 'error', 'message'),
    ...(Array.isArray(errors) ? errors.map((error) => textAt(error, 'What')) : []),
  ].filter((message) => message !== '')
  return messages.join('; ') || (JSON.stringify(body) ?? '')
}
