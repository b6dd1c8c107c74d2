/** A Consul agent accepts 200 connections from all processes of a host together. */
import type { RequestLimits } from '../lead/request-slots.ts'

export const CONSUL_LIMITS: RequestLimits = {
  slots: 16,
  slowTimeoutFraction: 1 / 32,
  maxRenewals: 64,
  maxOtherRequests: 48,
  // With more for writes or releases, a few processes would use up the connections.
  maxOfKind: { write: 16, release: 16 },
  minBacklogTimeoutFraction: 1,
}

export const MAX_IDLE_CONNECTIONS = 4
