import type { ClusterOptions } from 'folkmoot'
import { consulPool } from 'folkmoot/consul'
import { startMember } from '../../../support/members.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import type { Scope } from '../../../support/servers/programs.ts'

/** A join fails while the server is suspected, or unconfirmed after two probe intervals. */
const SLOW_PROBES = { probeInterval: 3_000, probeTimeout: 2_000 }

/** Starts a member for Consul's pool in the process of the test. It has not joined yet. */
export const startNode = (
  t: Scope,
  nodeName: string,
  { datacenter = 'dc1', ...options }: ClusterOptions & { datacenter?: string } = {},
) =>
  startMember(t, {
    ...consulPool({ datacenter, nodeName }),
    ...SLOW_PROBES,
    bind: `${freshIp()}:8301`,
    threads: 'one',
    ...options,
  })
