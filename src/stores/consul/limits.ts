/** A Consul agent accepts 200 connections from all processes of a host together. */
import type { RequestLimits } from '../lead/request-slots.ts'

export const CONSUL_LIMITS: RequestLimits = {
  slots: 16,
  slowTimeoutFraction: 1 / 32,
  maxRenewals: 64,
  maxOtherRequests: 48,
  // Jobs can write all the time. With more, a few processes would leave no connection for their renewals.
  maxWrites: 16,
}

export const MAX_IDLE_CONNECTIONS = 4
