/** The names and attributes of spans, by OpenTelemetry's conventions for RPC and for messaging. */
import { type Attributes, SpanKind } from '@opentelemetry/api'

export const PEER_ATTRIBUTE = 'folkmoot.peer'
const SYSTEM = 'folkmoot'
/** The conventions' value for a method or an error type of unbounded cardinality. */
const OTHER = '_OTHER'

export interface Operation {
  readonly kind: SpanKind
  readonly topic: string
  readonly subject: string | undefined
  /** The topic as span names may show it. */
  readonly topicName: string | undefined
  readonly ownName: string
  /** The name of the member at the other end. */
  readonly peer: string | undefined
}

export function describeSpan(operation: Operation): { name: string; attributes: Attributes } {
  const { kind, topic, subject, topicName, ownName, peer } = operation
  const attributes: Attributes = { 'folkmoot.member': ownName }
  if (peer !== undefined) attributes[PEER_ATTRIBUTE] = peer
  if (kind === SpanKind.CLIENT || kind === SpanKind.SERVER) {
    attributes['rpc.system.name'] = SYSTEM
    attributes['rpc.method'] = topicName ?? OTHER
    if (topicName !== topic) attributes['rpc.method_original'] = topic
    return { name: topicName ?? SYSTEM, attributes }
  }
  const verb = kind === SpanKind.PRODUCER ? 'publish' : 'process'
  attributes['messaging.system'] = SYSTEM
  attributes['messaging.operation.name'] = verb
  attributes['messaging.operation.type'] = kind === SpanKind.PRODUCER ? 'send' : 'process'
  attributes['messaging.destination.name'] = topic
  if (typeof subject === 'string') attributes['folkmoot.subject'] = subject
  if (topicName === undefined) return { name: verb, attributes }
  if (topicName !== topic) attributes['messaging.destination.template'] = topicName
  return { name: `${verb} ${topicName}`, attributes }
}

/** The value of `error.type`: the reason of RequestFailed, or else the error's code or name. */
export function errorTypeOf(error: unknown): string {
  const { code, reason, name } = Object(error)
  const type: unknown = code === 'ERR_REQUEST_FAILED' ? reason : typeof code === 'string' ? code : name
  return typeof type === 'string' ? type : OTHER
}
