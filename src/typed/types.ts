/** Events, messages and results with a validated value in place of their payload. */

import type { QueryEvent, UserEvent } from '../cluster/event-types.ts'
import type { QueryHandle, QueryResult } from '../cluster/queries.ts'
import type { Message } from '../links/types.ts'
import type { Member } from '../mail/member.ts'
import type { Payload } from '../mail/payload.ts'

/** A user event whose payload matches its schema. */
export interface TypedEvent<Value> extends Omit<UserEvent, keyof Payload> {
  readonly value: Value
}

/** A query whose payload matches its schema. */
export interface TypedQuery<Value> extends Omit<QueryEvent, keyof Payload | 'respond'> {
  readonly value: Value
}

/** A published message or a request whose payload matches its schema. */
export interface TypedMessage<Value> extends Omit<Message, keyof Payload> {
  readonly value: Value
}

export interface TypedAnswer<Value> {
  readonly from: string
  readonly value: Value
}

/** The result of a query. */
export interface TypedResult<Value> extends Omit<QueryResult, 'answers'> {
  /** The responses that match the schema. */
  readonly answers: readonly TypedAnswer<Value>[]
  /** The names of the members whose responses do not match. */
  readonly invalid: readonly string[]
}

export interface TypedQueryHandle<Value> extends Pick<QueryHandle, 'started' | 'acks' | 'close'> {
  /** Like `finished` of `cluster.query()`, with the responses that match the schema. */
  readonly finished: Promise<TypedResult<Value>>
  /** The responses that match the schema, as they arrive. */
  responses(): AsyncGenerator<TypedAnswer<Value>, void>
}

/** A response, or a promise of one; undefined for no response. */
export type Answer<Value> = Value | undefined | Promise<Value | undefined>

export interface TypedMember<Tags> {
  readonly member: Member
  /** Undefined if they do not match the schema. */
  readonly tags: Tags | undefined
}
