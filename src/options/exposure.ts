/** The rule that a member without keys is not open to other hosts, unless its network is trusted. */
import { InvalidOption } from '../errors/errors.ts'
import { isLoopback } from '../wire/networks.ts'

export interface Exposure {
  /** An IP address, or the name of an interface or a host. */
  readonly bindIp: string
  readonly encryptionKeys: readonly unknown[]
  /** Empty without a file. A member with a file has keys, or does not start. */
  readonly keyringFile: string
  readonly trustedNetwork: boolean
}

/** Whether other hosts could read and send everything, although nobody has allowed that. */
export function isExposed({ bindIp, encryptionKeys, keyringFile, trustedNetwork }: Exposure): boolean {
  if (encryptionKeys.length > 0 || keyringFile !== '' || trustedNetwork) return false
  // Any other name can later stand for an address that other hosts reach.
  return !isLoopback(bindIp) && bindIp !== 'localhost'
}

/** The ways out besides loopback. `trust` is the option or flag that allows a member without keys. */
export function exposureAdvice(trust: string): string {
  return (
    'For a cluster of several hosts, run `folkmoot keygen` once, and set FOLKMOOT_KEY to its output for every member. ' +
    `If everyone who can reach this host may read and send everything, add ${trust}`
  )
}

/** Throws InvalidOption for an exposed member. */
export function assertNotExposed(exposure: Exposure): void {
  if (!isExposed(exposure)) return
  const bound = 'a loopback address such as 127.0.0.1, since this member has no encryption key'
  throw new InvalidOption('bind', exposure.bindIp, `${bound}. ${exposureAdvice('trustedNetwork: true')}`)
}
