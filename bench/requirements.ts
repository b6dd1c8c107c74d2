/** The programs and privileges that sections can use besides Node.js. */

import { hasFirewall } from '../test/support/large/firewall.ts'
import { hasSerfLibrary } from '../test/support/measured/serf-library-process.ts'
import { brokerVersion } from '../test/support/processes/brokers.ts'
import { hasOwnNetwork } from '../test/support/processes/own-network.ts'
import { HAS_RELEASED_COMMIT } from '../test/support/released.ts'
import { serfVersion } from '../test/support/report/machine.ts'
import { HAS_POSTGRES } from '../test/support/servers/postgres-server.ts'

/** `remedy` names Debian's packages. */
export const REQUIREMENTS = {
  serf: { isMet: () => serfVersion() !== undefined, remedy: 'install serf' },
  Go: { isMet: () => hasSerfLibrary, remedy: 'install golang-go and golang-github-hashicorp-serf-dev' },
  Redis: { isMet: () => brokerVersion('Redis') !== undefined, remedy: 'install redis-server' },
  NATS: { isMet: () => brokerVersion('NATS') !== undefined, remedy: 'install nats-server' },
  PostgreSQL: { isMet: () => HAS_POSTGRES, remedy: 'install postgresql' },
  namespaces: {
    isMet: hasOwnNetwork,
    remedy: 'install iproute2 and allow user namespaces, to count traffic',
  },
  root: { isMet: hasFirewall, remedy: 'install nftables and run as root, to cut the network' },
  git: {
    isMet: () => HAS_RELEASED_COMMIT,
    remedy: 'use a clone with the whole history, to build the previous release',
  },
}
export type Requirement = keyof typeof REQUIREMENTS

/** What to do about those that are not met, or undefined if all are. */
export function remediesFor(requirements: readonly Requirement[]): string | undefined {
  const missing = [...new Set(requirements)].map((name) => REQUIREMENTS[name]).filter(({ isMet }) => !isMet())
  return missing.length === 0 ? undefined : missing.map(({ remedy }) => remedy).join('; ')
}
