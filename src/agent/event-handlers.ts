/**
 * Runs scripts on events, like Serf's event handlers. As in Serf, one script runs at a time, in
 * configuration order, while the next event waits. Otherwise a load balancer's `member-leave`
 * script could overtake its `member-join` script. With `handler_concurrency`, each handler has its
 * own queue, so that a hanging script does not delay the others. Names, tags and payloads reach a
 * script through its environment and standard input, never its command line.
 *
 *     event --> matching handlers --> queue --> shell: environment, stdin
 *           --> exit status, output --> log, response to a query
 */

import { decodeText } from '../util/bytes.ts'
import { messageOf } from '../util/error-text.ts'
import { printable } from '../util/printable.ts'
import { formatIp } from '../wire/address.ts'
import { type AgentEvent, type HandlerSpec, passes, shownHandler } from './event-filters.ts'
import type { Level } from './log.ts'

/**
 * The limit per queue. Beyond it the oldest events are dropped. The log reports the first drop, and
 * the count at the end.
 */
const MAX_QUEUED_BYTES = 16 * 1024 * 1024
/** The size of an event without its strings. */
const EVENT_OVERHEAD_BYTES = 128
/** Milliseconds after which the log warns of a slow script. */
const SLOW_SCRIPT_MS = 1_000
/** Milliseconds after which the log names a script that other events wait for. */
const BLOCKING_SCRIPT_MS = 10_000
/** Bytes of output that are kept for each run: the last ones. */
export const MAX_OUTPUT_BYTES = 8_192

/** The result of a script. */
export interface Run {
  /** Empty for success, else in the words of Go: `exit status 3`, `signal: killed`. */
  failure: string
  output: Uint8Array
}

export interface HandlerEnvironment {
  /**
   * Runs a script in a shell with its own process group. The whole group is killed after `timeout`
   * milliseconds.
   */
  run(script: string, env: Readonly<Record<string, string>>, stdin: Uint8Array, timeout: number): Promise<Run>
  schedule(ms: number, call: () => void): () => void
  log(level: Level, text: string): void
  /** Reports the duration of a run in milliseconds. */
  took(handler: HandlerSpec, ms: number): void
  now(): number
}

/** The name and tags of this node, for scripts. */
export interface LocalNode {
  name: string
  tags: Readonly<Record<string, string>>
}

export interface HandlerLimits {
  /** Milliseconds. */
  timeout: number
  /** Concurrent runs of each handler. 0: one run at a time of all handlers together. */
  concurrency: number
}

/** A queued event and its handlers. */
interface QueuedEvent {
  event: AgentEvent
  self: LocalNode
  handlers: readonly HandlerSpec[]
  bytes: number
}

/** A script that runs. */
interface RunningScript {
  handler: HandlerSpec
  /** The name in the log. */
  name: string
  startedAt: number
  /** Whether the log has named this script as one that events wait for. */
  isReported: boolean
}

/** A queue of events for scripts. */
class RunQueue {
  readonly #environment: HandlerEnvironment
  readonly #limits: HandlerLimits
  readonly #concurrency: number
  #waiting: QueuedEvent[] = []
  /**
   * Index of the oldest event in `#waiting`. Removing the first element of a long array would move
   * all others.
   */
  #first = 0
  #bytes = 0
  #running = 0
  #dropped = 0
  readonly #runs = new Set<RunningScript>()
  #stopWatching: (() => void) | undefined

  constructor(concurrency: number, limits: HandlerLimits, environment: HandlerEnvironment) {
    this.#concurrency = concurrency
    this.#limits = limits
    this.#environment = environment
  }

  get length(): number {
    return this.#waiting.length - this.#first
  }

  add(event: AgentEvent, self: LocalNode, handlers: readonly HandlerSpec[]): void {
    const bytes = sizeOf(event)
    this.#waiting.push({ event, self, handlers, bytes })
    this.#bytes += bytes
    while (this.#bytes > MAX_QUEUED_BYTES && this.length > 1) this.#drop()
    this.#startNext()
    this.#watch()
  }

  #take(): QueuedEvent | undefined {
    const next = this.#waiting[this.#first]
    if (next === undefined) return undefined
    this.#first += 1
    this.#bytes -= next.bytes
    if (this.#first > 1_024 && this.#first * 2 > this.#waiting.length) {
      this.#waiting = this.#waiting.slice(this.#first)
      this.#first = 0
    }
    return next
  }

  #drop(): void {
    const dropped = this.#take()
    this.#dropped += 1
    if (this.#dropped > 1 || dropped === undefined) return
    const names = dropped.handlers.map((handler) => `'${shownHandler(handler)}'`).join(', ')
    this.#environment.log('WARN', `agent: Script ${names} is too slow, dropping events`)
  }

  #startNext(): void {
    if (this.#running >= this.#concurrency) return
    const next = this.#take()
    if (next === undefined) return
    if (this.length === 0 && this.#dropped > 0) {
      this.#environment.log(
        'WARN',
        `agent: ${this.#dropped} events were dropped, since their scripts were too slow`,
      )
      this.#dropped = 0
    }
    this.#running += 1
    void this.#runAll(next).finally(() => {
      this.#running -= 1
      this.#startNext()
      this.#watch()
    })
  }

  async #runAll({ event, self, handlers }: QueuedEvent): Promise<void> {
    for (const handler of handlers) {
      const run = {
        handler,
        name: shownHandler(handler),
        startedAt: this.#environment.now(),
        isReported: false,
      }
      this.#runs.add(run)
      this.#watch()
      await this.#run(run, event, self).finally(() => this.#runs.delete(run))
    }
  }

  /** Names a script in the log, once, if events have waited for it too long. */
  #watch(): void {
    if (this.length === 0) {
      this.#stopWatching?.()
      this.#stopWatching = undefined
      return
    }
    if (this.#stopWatching !== undefined) return
    const running = [...this.#runs].filter(({ isReported }) => !isReported)
    if (running.length === 0) return
    this.#stopWatching = this.#environment.schedule(BLOCKING_SCRIPT_MS, () => {
      this.#stopWatching = undefined
      const still = running.filter((run) => this.#runs.has(run))
      if (this.length === 0) return
      if (still.length === 0) return this.#watch()
      for (const run of still) run.isReported = true
      const names = still.map(({ name }) => `'${name}'`).join(', ')
      const advice =
        this.#limits.concurrency === 0 ? '; with handler_concurrency handlers do not wait for each other' : ''
      this.#environment.log(
        'WARN',
        `agent: Script ${names} holds up ${this.length} events for more than 10s${advice}`,
      )
    })
  }

  async #run({ handler, name, startedAt }: RunningScript, event: AgentEvent, self: LocalNode): Promise<void> {
    const environment = this.#environment
    const calm = environment.schedule(SLOW_SCRIPT_MS, () => {
      environment.log('WARN', `agent: Script '${name}' slow, execution exceeding 1s`)
    })
    const { failure, output } = await environment.run(
      handler.script,
      scriptEnvironment(event, self),
      stdinOf(event),
      this.#limits.timeout,
    )
    calm()
    environment.took(handler, environment.now() - startedAt)
    environment.log('DEBUG', `agent: Event '${event.kind}' script output: ${decodeText(output)}`)
    if (failure !== '') environment.log('ERR', `agent: Error invoking script '${name}': ${failure}`)
    else if (event.kind === 'query' && output.length > 0) {
      await event.respond(output).catch((error: unknown) => {
        const reason = messageOf(error)
        environment.log(
          'WARN',
          `agent: Failed to respond to query 'query: ${printable(event.name)}': ${reason}`,
        )
      })
    }
  }
}

export class EventHandlers {
  readonly #environment: HandlerEnvironment
  readonly #limits: HandlerLimits
  /** The common queue, if one script runs at a time. */
  readonly #shared: RunQueue | undefined
  #handlers: { spec: HandlerSpec; queue: RunQueue }[]

  constructor(specs: readonly HandlerSpec[], limits: HandlerLimits, environment: HandlerEnvironment) {
    this.#environment = environment
    this.#limits = limits
    this.#shared = limits.concurrency === 0 ? new RunQueue(1, limits, environment) : undefined
    this.#handlers = this.#queued(specs)
  }

  /** Replaces all handlers. Events in the old queues are still handled. */
  replace(specs: readonly HandlerSpec[]): void {
    this.#handlers = this.#queued(specs)
  }

  /** The number of events queued for handlers. */
  get backlog(): number {
    const queues = new Set(this.#handlers.map(({ queue }) => queue))
    return [...queues].reduce((sum, { length }) => sum + length, 0)
  }

  handle(event: AgentEvent, self: LocalNode): void {
    const name = 'name' in event ? event.name : ''
    const wanted = this.#handlers.filter(({ spec }) => passes(spec.filter, event.kind, name))
    if (this.#shared === undefined) for (const { spec, queue } of wanted) queue.add(event, self, [spec])
    else if (wanted.length > 0)
      this.#shared.add(
        event,
        self,
        wanted.map(({ spec }) => spec),
      )
  }

  #queued(specs: readonly HandlerSpec[]): { spec: HandlerSpec; queue: RunQueue }[] {
    const { concurrency } = this.#limits
    return specs.map((spec) => ({
      spec,
      queue: this.#shared ?? new RunQueue(concurrency, this.#limits, this.#environment),
    }))
  }
}

/** The approximate size of an event in bytes. */
function sizeOf(event: AgentEvent): number {
  if (!('members' in event)) return EVENT_OVERHEAD_BYTES + event.name.length + (event.payload?.length ?? 0)
  return event.members.reduce((sum, { name, tags }) => {
    const texts = Object.entries(tags).reduce((length, [tag, value]) => length + tag.length + value.length, 0)
    return sum + EVENT_OVERHEAD_BYTES + name.length + texts
  }, EVENT_OVERHEAD_BYTES)
}

/**
 * The environment variables for a script, besides those of the agent. See `invokeEventScript` of
 * Serf.
 */
export function scriptEnvironment(event: AgentEvent, self: LocalNode): Record<string, string> {
  const env: Record<string, string> = {
    SERF_EVENT: event.kind,
    SERF_SELF_NAME: safe(self.name),
    SERF_SELF_ROLE: safe(self.tags.role ?? ''),
  }
  for (const [tag, value] of Object.entries(self.tags)) {
    env[`SERF_TAG_${tag.toUpperCase().replace(/[^A-Z0-9_]/g, '_')}`] = safe(value)
  }
  if (event.kind === 'user') {
    env.SERF_USER_EVENT = safe(event.name)
    env.SERF_USER_LTIME = String(event.lTime)
  } else if (event.kind === 'query') {
    env.SERF_QUERY_NAME = safe(event.name)
    env.SERF_QUERY_LTIME = String(event.lTime)
  }
  return env
}

/**
 * Removes NUL characters. Node refuses to start a process with one in its environment, and names
 * come from the network.
 */
function safe(value: string): string {
  return value.replaceAll('\0', '')
}

/** The standard input for a script. See `memberEventStdin` of Serf. */
export function stdinOf(event: AgentEvent): Uint8Array {
  if ('members' in event) {
    const lines = event.members.map(({ name, addr, tags }) => {
      const listed = Object.entries(tags).map(([tag, value]) => `${tag}=${value}`)
      return `${escaped(name)}\t${formatIp(addr)}\t${escaped(tags.role ?? '')}\t${escaped(listed.join(','))}\n`
    })
    return new TextEncoder().encode(lines.join(''))
  }
  const payload = event.payload ?? new Uint8Array(0)
  if (payload.length === 0 || payload.at(-1) === 0x0a) return payload
  const line = new Uint8Array(payload.length + 1)
  line.set(payload)
  line[payload.length] = 0x0a
  return line
}

/** Escapes tabs and line ends, so that each member is one line of four fields. */
function escaped(text: string): string {
  return text.replaceAll('\t', '\\t').replaceAll('\n', '\\n')
}
