/**
 * The options of `handleSignals()`. A mistake in them would show only at the shutdown, and earlier
 * releases accepted it. So it causes a warning at the call, and is corrected where the intent is clear.
 */
import type { Server } from 'node:net'
import { constants } from 'node:os'
import { DEFAULT_DEADLINE_MS, type DrainOptions, isUntil, MAX_DEADLINE_MS } from '../cluster/drain.ts'
import { ignoredOptions } from '../options/ignored-options.ts'
import { messageOf } from '../util/error-text.ts'
import { isGetter } from '../util/getters.ts'
import { isHttpServer } from './http-connections.ts'

export interface SignalSettings {
  readonly signals: readonly string[] | undefined
  /** Undefined if the member leaves without a drain. */
  readonly drain: DrainOptions | undefined
  readonly ended: (() => void) | undefined
  readonly servers: readonly Server[]
  readonly closeDelay: number
}

type Warn = (message: string) => void

/** A list may name these on any system, although some do not have them. */
const SYSTEM_SPECIFIC_SIGNALS = ['SIGBREAK', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2']
const DRAIN_OPTIONS = ['until', 'deadline']
const UNCATCHABLE_SIGNALS = ['SIGKILL', 'SIGSTOP']

export function validateSignalOptions(options: unknown, showWarning: Warn): SignalSettings {
  const warn: Warn = (message) => showWarning(`handleSignals: ${message}`)
  if (!isObject(options)) warn('the options are ignored: they must be an object')
  const given = isObject(options) ? options : {}
  const { until, deadline, timeout, ...others } = given
  ignoredOptions('handleSignals', others, ['signals', 'drain', 'ended', 'server', 'closeDelay']).forEach(
    showWarning,
  )
  const misplaced = definedOf({ until, deadline, timeout })
  for (const name of Object.keys(misplaced)) warn(`${name} belongs in the option drain`)
  const { signals, ended } = given
  if (ended !== undefined && !isCallback(ended)) warn('ended is ignored: it must be a function')
  const givenDrain = drainOf(given.drain, warn)
  const drain = givenDrain && validateDrain({ ...misplaced, ...givenDrain }, warn)
  const servers = serversOf(given.server, warn)
  if (given.server === undefined && given.closeDelay !== undefined)
    warn('closeDelay is ignored: it needs the option server')
  const closeDelay = servers.length === 0 ? 0 : closeDelayOf(given.closeDelay, warn)
  const limit = drain?.deadline ?? DEFAULT_DEADLINE_MS
  if (closeDelay > 0 && closeDelay >= limit && !isGetter(Object(given.drain), 'deadline'))
    warn(`closeDelay leaves responses no time to finish: it counts toward the deadline of ${limit} ms`)
  return {
    signals: signals === undefined ? undefined : signalsOf(signals, warn),
    drain,
    ended: isCallback(ended) ? ended : undefined,
    servers,
    closeDelay,
  }
}

/**
 * Completes the options that were copied at the call from the object `given` as `drain`. It reads the
 * getters, and an `until` that was missing, since an application may set that once its server exists.
 */
export function completeDrain(copy: DrainOptions, given: unknown, showWarning: Warn): DrainOptions {
  if (!isObject(given)) return copy
  const warn: Warn = (message) => showWarning(`handleSignals: ${message}`)
  const read = (name: string): unknown => {
    try {
      return given[name]
    } catch (error) {
      warn(`${name} is ignored: its getter threw: ${messageOf(error)}`)
      return undefined
    }
  }
  const found = copy.until === undefined ? read('until') : undefined
  // A plain value that is invalid has caused its warning at the call.
  const until = isUntil(found) || isGetter(given, 'until') ? found : undefined
  const isDeadlineLate = isGetter(given, 'deadline') || (until !== undefined && !('deadline' in copy))
  const deadline = isDeadlineLate ? read('deadline') : undefined
  return { ...copy, ...validateDrain({ until, deadline }, warn) }
}

function drainOf(drain: unknown, warn: Warn): Record<string, unknown> | undefined {
  if (drain === false) return undefined
  if (drain === undefined || drain === true) return {}
  if (isObject(drain) && !isUntil(drain)) {
    // An instance of a class can inherit its options. Their getters are read at the shutdown.
    const isLate = (name: string) => DRAIN_OPTIONS.includes(name) && isGetter(drain, name)
    const names = [...Object.keys(drain), ...DRAIN_OPTIONS].filter((name) => !isLate(name))
    return definedOf(Object.fromEntries(names.map((name) => [name, drain[name]])))
  }
  warn('drain must be true, false or { until, deadline }')
  if (isUntil(drain)) return { until: drain }
  if (drain === 'false') return undefined
  return Number.isNaN(numberOf(drain)) ? {} : { deadline: numberOf(drain) }
}

function validateDrain({ timeout, ...drain }: Record<string, unknown>, warn: Warn): DrainOptions {
  ignoredOptions('drain', drain, DRAIN_OPTIONS).forEach(warn)
  if (timeout !== undefined) warn('the time limit of a drain is called deadline, not timeout')
  const { until, deadline = timeout } = drain
  if (until !== undefined && !isUntil(until)) warn('until is ignored: it must be a promise or a function')
  return {
    ...(isUntil(until) && { until }),
    ...(deadline !== undefined && { deadline: deadlineOf(deadline, warn) }),
  }
}

function serversOf(given: unknown, warn: Warn): Server[] {
  if (given === undefined) return []
  const list: unknown[] = Array.isArray(given) || given instanceof Set ? [...given] : [given]
  return list.flatMap((entry) => {
    if (isHttpServer(entry)) return entry
    // The application of Fastify has its server in this property.
    const { server } = isObject(entry) && 'addHook' in entry ? entry : { server: undefined }
    const problem = 'server must be a server of node:http, node:https or node:http2'
    if (isHttpServer(server)) {
      warn(`${problem}. Using its property server`)
      return server
    }
    warn(`${problem}, such as the result of app.listen() in Express. This value is ignored`)
    return []
  })
}

function closeDelayOf(given: unknown, warn: Warn): number {
  const closeDelay = millisecondsOf(given) ?? 0
  if (given !== undefined && closeDelay !== given)
    warn(`closeDelay must be a number from 0 to ${MAX_DEADLINE_MS}. Using ${closeDelay}`)
  return closeDelay
}

function deadlineOf(given: unknown, warn: Warn): number | undefined {
  const deadline = millisecondsOf(given)
  if (deadline !== given)
    warn(`the deadline must be a number from 0 to ${MAX_DEADLINE_MS}. Using ${deadline ?? 'the default'}`)
  return deadline
}

function signalsOf(given: unknown, warn: Warn): string[] | undefined {
  const isList = Array.isArray(given) || given instanceof Set
  if (!isList) warn('signals must be a list of names')
  if (!isList && typeof given !== 'string') return undefined
  const names = isList ? Array.from(given, String) : given.split(/[\s,]+/)
  return names.flatMap((name) => {
    const signal = name.toUpperCase().replace(/^(SIG)?/, 'SIG')
    const isSignal = Object.hasOwn(constants.signals, signal) || SYSTEM_SPECIFIC_SIGNALS.includes(signal)
    if (UNCATCHABLE_SIGNALS.includes(signal)) {
      warn(`${name} is ignored: no process can handle it`)
      return []
    }
    if (!isSignal || signal !== name) warn(`there is no signal ${name}${isSignal ? `. Using ${signal}` : ''}`)
    // Another event of the process, such as `beforeExit`, also starts the shutdown.
    return isSignal ? signal : name
  })
}

function millisecondsOf(given: unknown): number | undefined {
  return numberOf(given) >= 0 ? Math.min(numberOf(given), MAX_DEADLINE_MS) : undefined
}

/** Environment variables are strings. NaN for what is not a number. */
function numberOf(value: unknown): number {
  if (typeof value === 'number') return value
  return typeof value === 'string' && value.trim() !== '' ? Number(value) : Number.NaN
}

function definedOf(options: Record<string, unknown>): Record<string, unknown> {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined))
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function isCallback(value: unknown): value is () => void {
  return typeof value === 'function'
}
