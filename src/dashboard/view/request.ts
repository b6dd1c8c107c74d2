/** Requests to the member that serves the page. */
import { Failure, failureOfResponse } from '../page/failure.ts'

/** A slower response means that the connection is dead. */
export const REQUEST_TIMEOUT_MS = 10_000
/** The delay after a failed request. */
export const RETRY_DELAY_MS = 2_000

/** The handler may be below any path, with and without a slash at the end. */
const base = location.pathname.replace(/\/$/, '')

/** Aborts its signal with a `Failure` when the server has been silent for too long. */
export class SilenceTimer {
  readonly #controller = new AbortController()
  #timer = 0

  constructor() {
    this.restart(REQUEST_TIMEOUT_MS)
  }

  get signal(): AbortSignal {
    return this.#controller.signal
  }

  restart(timeoutMs: number): void {
    clearTimeout(this.#timer)
    const abort = () => this.#controller.abort(new Failure('The server does not respond'))
    this.#timer = setTimeout(abort, timeoutMs)
  }

  /** Also ends a request that is still under way. */
  stop(): void {
    clearTimeout(this.#timer)
    this.#controller.abort()
  }
}

/** Resolves with a successful response, whose body has not been read. */
export async function send(path: string, options: RequestInit): Promise<Response> {
  const response = await fetch(`${base}${path}`, { ...options, redirect: 'manual' })
  if (response.type === 'opaqueredirect')
    throw new Failure('A proxy redirects the request, perhaps to its sign-in. Reload the page')
  if (!response.ok) throw failureOfResponse(response.status, await response.text())
  return response
}

/** Resolves with the body of a successful response. */
export async function request(path: string, options: RequestInit = {}): Promise<string> {
  const timer = new SilenceTimer()
  const cancel = () => timer.stop()
  options.signal?.addEventListener('abort', cancel)
  try {
    const response = await send(path, { ...options, signal: timer.signal })
    return await response.text()
  } catch (error) {
    throw timer.signal.reason ?? error
  } finally {
    options.signal?.removeEventListener('abort', cancel)
    timer.stop()
  }
}

export function sleep(milliseconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, milliseconds))
}
