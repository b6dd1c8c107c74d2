/**
 * A member keeps probing the port of a stopped peer, and a socket of another file can get that port.
 * So each integration file runs in a network namespace of its own. Those that cannot have one take
 * turns in the host's network.
 */
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { checkout } from '../../support/checkout.ts'
import { IS_RELEASE } from '../../support/scale.ts'
import { modulesOf } from './product-imports.ts'
import { isForRelease } from './stages.ts'

/** Takes the arguments of Node.js, whose path is in the variable `TEST_NODE`. */
export const OWN_NETWORK = join(checkout, 'test/tools/runner/own-network.sh')

/** The compiled modules through which tests reach the registry, released versions and servers. */
const [INSTALLATIONS, RELEASED, SERVERS] = [
  'package/installations',
  'support/released',
  'support/servers/programs',
].map((name) => `test/${name}.js`)

/** In the stage `compatibility`, a name begins with the release. */
export function needsIsolation(name: string): boolean {
  return /(^|: )integration\//.test(name)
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
  const dist = module.slice(0, module.lastIndexOf('/test/integration/'))
  const modules = modulesOf(module, dist).filter((path) => /^(test|bench)\//.test(path))
  const read = (path: string): string => readFileSync(join(dist, path), 'utf8')
  const downloads = modules.includes(SERVERS) ? ['servers'] : []
  if (modules.includes(RELEASED)) {
    const code = modules.map((path) => (path === RELEASED ? '' : read(path))).join('\n')
    const previous = /PREVIOUS_RELEASE = .*/.exec(read(RELEASED))?.[0] ?? ''
    const named = `${previous}${code}`.match(/(?<=")\d+\.\d+\.\d+(?=")/g) ?? []
    // Other runs leave out the tests of the releases before 1.0.0.
    const hasOldest = IS_RELEASE || isForRelease(module)
    downloads.push(...named.filter((version) => hasOldest || !version.startsWith('0.')))
    if (/\b(TESTED|LINKED|RECENT)_RELEASES\b/.test(code)) downloads.push('tested-releases')
  }
  return { usesRegistry: modules.includes(INSTALLATIONS), downloads }
}
