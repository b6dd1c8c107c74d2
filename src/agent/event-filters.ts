/**
 * Filters of event streams and event handlers: a comma-separated list of event types. `user` and
 * `query` can be followed by the name of one event. As in Serf, spaces and upper case make a filter
 * invalid.
 */
import type { RpcMember } from './rpc/records.ts'

export type EventKind =
  | 'member-join'
  | 'member-leave'
  | 'member-failed'
  | 'member-update'
  | 'member-reap'
  | 'user'
  | 'query'

export type MemberKind = Exclude<EventKind, 'user' | 'query'>

/** An event, as handlers and event streams get it. */
export type AgentEvent =
  | { kind: MemberKind; members: RpcMember[] }
  | { kind: 'user'; name: string; lTime: number; payload: Uint8Array | null; coalesce: boolean }
  | {
      kind: 'query'
      name: string
      lTime: number
      payload: Uint8Array | null
      /** In milliseconds of the monotonic clock. */
      deadlineAt: number
      /** Sends the response. A second call rejects with the message of Serf. */
      respond(payload: Uint8Array): Promise<void>
    }

const KINDS = new Set([
  'member-join',
  'member-leave',
  'member-failed',
  'member-update',
  'member-reap',
  'user',
  'query',
  '*',
])

export interface EventFilter {
  /** An event type or `*`. It can be invalid, so that an error can name it. */
  readonly kind: string
  /** The name of a user event or query. Empty for any name. */
  readonly name: string
}

/** Parses a list of filters. An empty text means all events. */
export function parseFilters(text: string): EventFilter[] {
  return (text === '' ? '*' : text).split(',').map((one) => {
    for (const kind of ['user', 'query']) {
      if (one.startsWith(`${kind}:`)) return { kind, name: one.slice(kind.length + 1) }
    }
    return { kind: one, name: '' }
  })
}

export function isValid({ kind }: EventFilter): boolean {
  return KINDS.has(kind)
}

/** Whether an event passes. `name` is the name of a user event or query. */
export function passes(filter: EventFilter, kind: EventKind, name: string): boolean {
  if (filter.kind === '*') return true
  return filter.kind === kind && (filter.name === '' || filter.name === name)
}

export interface HandlerSpec {
  readonly filter: EventFilter
  readonly script: string
}

/**
 * Parses a configured handler: `[filter[,filter...]=]script`. Returns one entry for each filter.
 */
export function parseHandler(text: string): HandlerSpec[] {
  const equals = text.indexOf('=')
  const filters = equals < 0 ? '' : text.slice(0, equals)
  const script = text.slice(equals + 1)
  return parseFilters(filters).map((filter) => ({ filter, script }))
}

/**
 * The name of a handler in logs and metrics. Arguments of a command can contain a token, so only
 * the program and the filter are shown.
 */
export function shownHandler({ filter, script }: HandlerSpec): string {
  if (PROGRAM_PATTERN.test(script)) return script
  const [program = ''] = /^[\w./~+@%-]+(?=[\s;])/.exec(script) ?? []
  return `${program === '' ? '' : `${program} `}... (${filter.kind}${filter.name === '' ? '' : `:${filter.name}`})`
}

/** The name of a program, without arguments. */
const PROGRAM_PATTERN = /^[\w./~+@%-]+$/
