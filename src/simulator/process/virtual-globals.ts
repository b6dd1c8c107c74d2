/**
 * Installs virtual time for all code of the process: timers, `Date`, `Temporal.Now`,
 * `Intl.DateTimeFormat`, `performance`, `process.hrtime`, `process.uptime`, `AbortSignal.timeout`
 * and `Math.random`. A function that a program has stored before, such as `setTimeout`, stays real.
 */
import { syncBuiltinESMExports } from 'node:module'
import type { MarkOptions, MeasureOptions } from 'node:perf_hooks'
import timers from 'node:timers'
import promises from 'node:timers/promises'
import { promisify } from 'node:util'
import type { SimulatedMainThread } from '../node/main-thread.ts'
import type { VirtualTimer, VirtualTimers } from '../node/virtual-timers.ts'

/** The virtual time. Each simulated process has its own main thread, wall clock and start time. */
export interface VirtualTime {
  timers: VirtualTimers
  /** The main thread of the running process. */
  thread(): SimulatedMainThread
  /** Milliseconds of a monotonic clock. */
  now(): number
  /** Milliseconds since 1970 by the wall clock of the running process. */
  date(): number
  /** Milliseconds since the start of the running process. */
  uptime(): number
  random(): number
}

type Task = (...args: unknown[]) => void
type TimerOptions = { signal?: AbortSignal }

/** Installs virtual time. The returned function removes it. */
export function install(time: VirtualTime): () => void {
  const callbacks = callbacksOf(time)
  const waits = waitsOf(time)
  const undo: (() => void)[] = []
  for (const target of [globalThis, timers]) {
    for (const [name, value] of Object.entries(callbacks)) undo.push(put(target, name, value))
  }
  for (const [name, value] of Object.entries(waits)) undo.push(put(promises, name, value))
  undo.push(put(globalThis, 'Date', dateOf(time)))
  for (const [name, value] of Object.entries(performanceOf(time))) undo.push(put(performance, name, value))
  undo.push(putGetter(performance, 'timeOrigin', () => time.date() - time.now()))
  undo.push(put(process, 'hrtime', hrtimeOf(time)))
  undo.push(put(process, 'uptime', () => time.uptime() / 1_000))
  undo.push(...putIntoIntl(time))
  undo.push(...putIntoTemporal(time))
  undo.push(put(AbortSignal, 'timeout', (delay: number) => abortAfter(time, delay)))
  undo.push(put(Math, 'random', () => time.random()))
  syncBuiltinESMExports()
  return () => {
    for (const one of undo.reverse()) one()
    syncBuiltinESMExports()
  }
}

function put(target: object, name: string, value: unknown): () => void {
  return define(target, name, { writable: true, value })
}

function putGetter(target: object, name: string, get: () => unknown): () => void {
  return define(target, name, { get })
}

function define(target: object, name: string, property: PropertyDescriptor): () => void {
  const before = Object.getOwnPropertyDescriptor(target, name)
  Object.defineProperty(target, name, {
    ...property,
    configurable: true,
    enumerable: before?.enumerable ?? false,
  })
  return () => {
    if (before === undefined) Reflect.deleteProperty(target, name)
    else Object.defineProperty(target, name, before)
  }
}

function callbacksOf({ timers: virtual, thread }: VirtualTime) {
  const waits = waitsOf({ timers: virtual, thread })
  const start =
    (how: 'once' | 'again') =>
    (task: Task, delay: number, ...args: unknown[]): VirtualTimer => {
      assertFunction(task)
      return virtual.start(thread(), how, Number(delay), () => task(...args))
    }
  const next = (task: Task, ...args: unknown[]): VirtualTimer => {
    assertFunction(task)
    return virtual.next(thread(), () => task(...args))
  }
  const stop = (handle: unknown): void => virtual.stop(handle)
  return {
    setTimeout: Object.assign(start('once'), { [promisify.custom]: waits.setTimeout }),
    setInterval: start('again'),
    setImmediate: Object.assign(next, { [promisify.custom]: waits.setImmediate }),
    clearTimeout: stop,
    clearInterval: stop,
    clearImmediate: stop,
  }
}

function assertFunction(task: unknown): void {
  if (typeof task === 'function') return
  const code = 'ERR_INVALID_ARG_TYPE'
  throw Object.assign(new TypeError('The "callback" argument must be of type function'), { code })
}

/** The functions of `node:timers/promises`. */
function waitsOf({ timers: virtual, thread }: Pick<VirtualTime, 'timers' | 'thread'>) {
  const wait = <Value>(
    delay: number,
    value?: Value,
    { signal }: TimerOptions = {},
  ): Promise<Value | undefined> =>
    promised(signal, (resolve) => virtual.start(thread(), 'once', Number(delay), () => resolve(value)))
  const turn = <Value>(value?: Value, { signal }: TimerOptions = {}): Promise<Value | undefined> =>
    promised(signal, (resolve) => virtual.next(thread(), () => resolve(value)))
  const scheduler = {
    wait: (delay: number, options?: TimerOptions) => wait(delay, undefined, options),
    yield: () => turn(),
  }
  async function* again<Value>(delay: number, value?: Value, options?: TimerOptions) {
    for (;;) yield await wait(delay, value, options)
  }
  return { setTimeout: wait, setImmediate: turn, setInterval: again, scheduler }

  function promised<Value>(
    signal: AbortSignal | undefined,
    start: (resolve: (value: Value) => void) => VirtualTimer,
  ): Promise<Value> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(aborted(signal))
      const abort = () => {
        virtual.stop(timer)
        reject(aborted(signal))
      }
      const timer = start((value) => {
        signal?.removeEventListener('abort', abort)
        resolve(value)
      })
      signal?.addEventListener('abort', abort, { once: true })
    })
  }
}

/** The same error as in Node. */
function aborted(signal: AbortSignal | undefined): Error {
  const error = new Error('The operation was aborted', { cause: signal?.reason })
  return Object.assign(error, { name: 'AbortError', code: 'ABORT_ERR' })
}

function abortAfter({ timers: virtual, thread }: VirtualTime, delay: number): AbortSignal {
  const controller = new AbortController()
  virtual.start(thread(), 'once', delay, () => {
    controller.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'))
  })
  return controller.signal
}

function dateOf(time: VirtualTime): DateConstructor {
  const real = Date
  return new Proxy(real, {
    construct: (target, args, newTarget) =>
      Reflect.construct(target, args.length === 0 ? [time.date()] : args, newTarget),
    apply: () => new real(time.date()).toString(),
    get: (target, name, receiver) =>
      name === 'now' ? () => time.date() : Reflect.get(target, name, receiver),
  })
}

function hrtimeOf({ now }: VirtualTime) {
  const bigint = () => BigInt(Math.round(now() * 1e6))
  const hrtime = ([seconds, nanoseconds]: [number, number] = [0, 0]): [number, number] => {
    const since = bigint() - BigInt(seconds) * 1_000_000_000n - BigInt(nanoseconds)
    return [Number(since / 1_000_000_000n), Number(since % 1_000_000_000n)]
  }
  return Object.assign(hrtime, { bigint })
}

/**
 * The functions of `performance` that read the clock. Marks and measures get the virtual time
 * unless a time is given.
 */
function performanceOf({ now }: VirtualTime) {
  const { mark, measure } = performance
  return {
    now: () => now(),
    mark: (name: string, options?: MarkOptions) =>
      mark.call(performance, name, { startTime: now(), ...options }),
    measure: (name: string, start?: string | MeasureOptions, end?: string) => {
      const given = typeof start === 'object' ? start : { start, end }
      const isOpen = given.end === undefined && given.duration === undefined
      return measure.call(performance, name, isOpen ? { ...given, end: now() } : given)
    },
  }
}

type Format = Intl.DateTimeFormat['format']

/** Without a date, a formatter uses the virtual time. */
function putIntoIntl({ date }: VirtualTime): (() => void)[] {
  const { prototype } = Intl.DateTimeFormat
  const { formatToParts } = prototype
  const realFormat = Object.getOwnPropertyDescriptor(prototype, 'format')?.get
  // A formatter returns the same function each time.
  const formats = new WeakMap<Intl.DateTimeFormat, Format>()
  const formatOf = (formatter: Intl.DateTimeFormat): Format => {
    const format: Format = realFormat?.call(formatter)
    return (when = date()) => format(when)
  }
  return [
    put(prototype, 'formatToParts', function (this: Intl.DateTimeFormat, when: Date | number = date()) {
      return formatToParts.call(this, when)
    }),
    putGetter(prototype, 'format', function (this: Intl.DateTimeFormat) {
      const format = formats.get(this) ?? formatOf(this)
      formats.set(this, format)
      return format
    }),
  ]
}

/** The parts of `Temporal` that are used here. Node has it from version 26 on. */
interface Temporal {
  Now: { timeZoneId(): string }
  Instant: { fromEpochMilliseconds(milliseconds: number): Instant }
}

interface Instant {
  toZonedDateTimeISO(timeZone: unknown): {
    toPlainDateTime(): unknown
    toPlainDate(): unknown
    toPlainTime(): unknown
  }
}

function putIntoTemporal({ date }: VirtualTime): (() => void)[] {
  const temporal: unknown = Reflect.get(globalThis, 'Temporal')
  if (!isTemporal(temporal)) return []
  const { Now, Instant } = temporal
  const instant = () => Instant.fromEpochMilliseconds(date())
  const zoned = (timeZone: unknown = Now.timeZoneId()) => instant().toZonedDateTimeISO(timeZone)
  const functions = {
    instant,
    zonedDateTimeISO: zoned,
    plainDateTimeISO: (timeZone?: unknown) => zoned(timeZone).toPlainDateTime(),
    plainDateISO: (timeZone?: unknown) => zoned(timeZone).toPlainDate(),
    plainTimeISO: (timeZone?: unknown) => zoned(timeZone).toPlainTime(),
  }
  return Object.entries(functions).map(([name, value]) => put(Now, name, value))
}

function isTemporal(value: unknown): value is Temporal {
  return typeof value === 'object' && value !== null && 'Now' in value && 'Instant' in value
}
