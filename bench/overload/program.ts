/** The responder or the caller of the overload benchmark. */
import { serveHealth } from '../../test/support/overload/health-check.ts'
import { closedLoop, during, openLoop } from '../../test/support/overload/loops.ts'
import { serveCalls } from '../../test/support/processes/child-process.ts'
import { type Call, CLIENTS, type Outcome, type SystemName, TIMEOUT_MS } from './clients.ts'
import { HANDLERS, type Handler, type HandlerName } from './handlers.ts'
import { servePages } from './pages.ts'

/** The latencies in ms, by outcome. */
export type Latencies = Record<Outcome, number[]>

export interface Offered {
  /** The requests that were sent in the window. */
  sent: number
  /** Of the calls that ended in the window. */
  latencies: Latencies
  /** Also those before the window. */
  refusals: number
}

let call: Call

const functions = {
  async serve(system: SystemName, name: HandlerName, brokerPort: number, databaseUrl: string) {
    const handler: Handler = HANDLERS[name]
    await handler.connect?.(databaseUrl)
    return {
      port: await CLIENTS[system].serve(handler, brokerPort),
      healthPort: await serveHealth(),
      pagePort: await servePages(),
    }
  },

  async connect(system: SystemName, port: number): Promise<void> {
    call = await CLIENTS[system].connect(port)
  },

  /** Keeps requests in flight, and counts their outcomes. */
  async saturate(inFlight: number, durationMs: number): Promise<Record<Outcome, number>> {
    const counts = { answered: 0, refused: 0, timeout: 0 }
    await closedLoop(inFlight, during(durationMs), async () => counts[await call()]++)
    return counts
  },

  /** Sends at a fixed rate, first to let the queues settle and then for the window that counts. */
  async offer(perSecond: number, settleMs: number, windowMs: number): Promise<Offered> {
    const offered: Offered = { sent: 0, latencies: { answered: [], refused: [], timeout: [] }, refusals: 0 }
    const opensAt = performance.now() + settleMs
    const isInWindow = (at: number) => at >= opensAt && at < opensAt + windowMs
    await openLoop(perSecond, during(settleMs + windowMs), async () => {
      const sentAt = performance.now()
      if (isInWindow(sentAt)) offered.sent++
      const outcome = await call()
      const now = performance.now()
      if (outcome === 'refused') offered.refusals++
      // A response can overtake a timer that is late.
      const isLate = now - sentAt > TIMEOUT_MS
      if (isInWindow(now)) offered.latencies[isLate ? 'timeout' : outcome].push(now - sentAt)
    })
    return offered
  },
}

export type OverloadFunctions = typeof functions

serveCalls(functions)
