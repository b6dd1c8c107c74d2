/**
 * A member keeps probing the port of a stopped peer, and a socket of another file can get that port.
 * So each file of real sockets runs in a network namespace of its own. Those that cannot have one take
 * turns in the host's network.
 */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { checkout } from '../../support/checkout.ts'
import { distOf, modulesOf } from './product-imports.ts'

/** Takes the arguments of Node.js, whose path is in the variable `TEST_NODE`. */
export const OWN_NETWORK = join(checkout, 'test/tools/runner/own-network.sh')

/** The compiled modules through which tests reach the registry, the previous release and servers. */
const [INSTALLATIONS, RELEASED, SERVERS] = [
  'package/installations',
  'support/released',
  'support/servers/programs',
].map((name) => `test/${name}.js`)

/** The name of a test of the previous release begins with its version. */
export function needsIsolation(name: string): boolean {
  return /(^|: )(integration|smoke)\//.test(name)
}

/** Needs Linux, `ip`, util-linux, and either root or user namespaces. */
export function hasOwnNetworks(): boolean {
  if (process.platform !== 'linux') return false
  return spawnSync(OWN_NETWORK, { env: { ...process.env, TEST_NODE: 'true' } }).status === 0
}

export interface NetworkNeeds {
  /** Whether the file installs packages while it runs, so that it needs the host's network. */
  usesRegistry: boolean
  /** What the file would fetch on first use, as arguments of download.ts. */
  downloads: string[]
}

/** `module` is the path of a compiled integration file. */
export function networkNeedsOf(module: string): NetworkNeeds {
  const modules = modulesOf(module, distOf(module))
  const downloads = modules.includes(SERVERS) ? ['servers'] : []
  if (modules.includes(RELEASED)) downloads.push('previous-release')
  return { usesRegistry: modules.includes(INSTALLATIONS), downloads }
}
