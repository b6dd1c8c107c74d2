/** Child processes: they end with this process, and their functions can be called from here. */
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

const FREEZE_TIMEOUT_MS = 20_000

const running = new Set<ChildProcess>()

/** Kills `child` when this process ends, if it still runs. */
export function killAtExit(child: ChildProcess): void {
  // A closed terminal sends SIGHUP, at which servers only reload. Tests without a child use that signal themselves.
  if (running.size === 0) process.on('SIGHUP', exit)
  running.add(child)
  child.once('exit', () => {
    running.delete(child)
    if (running.size === 0) process.off('SIGHUP', exit)
  })
}

function exit(): never {
  process.exit(1)
}

process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL')
})
// The test runner ends a file that hangs with SIGTERM, and Ctrl-C sends SIGINT. Without a listener
// neither runs the handler above. A process group often gets the signal twice. The second must not
// interrupt the clean-up.
for (const signal of ['SIGTERM', 'SIGINT'] as const) process.on(signal, exit)

/** Kills a process that was started `detached`, and all that it has started. */
export function killGroup({ pid }: ChildProcess): void {
  if (pid === undefined) return
  try {
    process.kill(-pid, 'SIGKILL')
  } catch {
    // All of them have ended.
  }
}

export function isRunning({ pid, exitCode, signalCode }: ChildProcess): boolean {
  return pid !== undefined && exitCode === null && signalCode === null
}

/** Kills `child`, as a crash would end it, and waits for its end. */
export async function kill(child: ChildProcess): Promise<void> {
  if (!isRunning(child)) return
  const ended = once(child, 'exit')
  child.kill('SIGKILL')
  await ended
}

/**
 * Stops `child` until it gets SIGCONT, and waits until it stands still. On a busy machine its
 * threads run on for a while after the signal.
 */
export async function freeze(child: ChildProcess): Promise<void> {
  child.kill('SIGSTOP')
  const tasks = `/proc/${child.pid}/task`
  // The state follows the name, which is in brackets.
  const isStopped = (task: string) => /\) T [^)]*$/.test(readFileSync(`${tasks}/${task}/stat`, 'utf8'))
  const endsAt = performance.now() + FREEZE_TIMEOUT_MS
  while (!readdirSync(tasks).every(isStopped)) {
    if (performance.now() > endsAt) throw new Error(`process ${child.pid} did not stop`)
    await sleep(5)
  }
}

/** The time in milliseconds on a clock that all processes of this machine share. */
export function wallClock(): number {
  return performance.timeOrigin + performance.now()
}

/** The functions that a child process offers to its parent. Arguments and results are copied. */
export type Functions = Record<string, (...args: never[]) => unknown>

interface Call {
  id: number
  name: string
  args: unknown[]
}

interface Answer {
  id: number
  result?: unknown
  error?: { message: string; code: unknown; reason: unknown }
}

/** The number of the first answer, which shows that the process is ready. */
const READY = 0

/**
 * For the child: carries out the calls of the parent, and ends with it. `beforeAnswer`
 * runs before each answer.
 */
export function serveCalls(functions: Functions, beforeAnswer = (): void => undefined): void {
  const answer = async ({ id, name, args }: Call): Promise<Answer> => {
    try {
      return { id, result: await Reflect.apply(functions[name], functions, args) }
    } catch (error) {
      const field = (key: string): unknown => Reflect.get(Object(error), key)
      return { id, error: { message: String(error), code: field('code'), reason: field('reason') } }
    }
  }
  process.on('message', async (call: Call) => {
    const done = await answer(call)
    beforeAnswer()
    // If the parent is gone, the event `disconnect` ends this process.
    process.send?.(done, () => undefined)
  })
  process.once('disconnect', () => process.exit())
  process.send?.({ id: READY })
}

interface Waiting {
  resolve(result: unknown): void
  reject(error: Error): void
}

/**
 * For the parent: calls the functions of a child that was forked with `serialization: 'advanced'`.
 */
export class Calls<Offered extends Functions> {
  /** Resolves when the child can be called. */
  readonly ready: Promise<void>
  readonly #child: ChildProcess
  readonly #name: string
  readonly #waiting = new Map<number, Waiting>()
  #last = READY

  /** `name` begins the messages of errors. */
  constructor(child: ChildProcess, name: string) {
    this.#child = child
    this.#name = name
    this.ready = this.#answerTo(READY)
    child.on('message', (message: object) => {
      if ('id' in message) this.#answered(message as Answer)
    })
    child.once('exit', (code, signal) => {
      for (const { reject } of this.#waiting.values())
        reject(new Error(`the process of ${name} ended with ${signal ?? code}`))
      this.#waiting.clear()
    })
  }

  call<Name extends keyof Offered & string>(
    name: Name,
    ...args: Parameters<Offered[Name]>
  ): Promise<Awaited<ReturnType<Offered[Name]>>> {
    this.#last += 1
    const id = this.#last
    const answer = this.#answerTo<Awaited<ReturnType<Offered[Name]>>>(id)
    this.#child.send({ id, name, args }, (error) => {
      if (error) this.#take(id)?.reject(error)
    })
    return answer
  }

  #answered({ id, result, error }: Answer): void {
    const waiting = this.#take(id)
    if (error === undefined) waiting?.resolve(result)
    else waiting?.reject(Object.assign(new Error(`${this.#name}: ${error.message}`), error))
  }

  #answerTo<Result>(id: number): Promise<Result> {
    return new Promise((resolve, reject) => this.#waiting.set(id, { resolve, reject }))
  }

  #take(id: number): Waiting | undefined {
    const waiting = this.#waiting.get(id)
    this.#waiting.delete(id)
    return waiting
  }
}
