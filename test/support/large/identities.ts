/** The names and tags of members. Their length decides how many members fit into a packet. */
import { createHash } from 'node:crypto'

export interface Identity {
  readonly name: string
  readonly tags: Readonly<Record<string, string>>
}

const ZONES = ['eu-west-1a', 'eu-west-1b', 'eu-west-1c']
const SUFFIX_LENGTH = 5
/** It has no factor in common with 36, so no two members get the same suffix. */
const SUFFIX_STEP = 37_370_153

export function shortIdentity(number: number): Identity {
  return { name: `m${number}`, tags: {} }
}

/** A pod of a Kubernetes deployment. Its suffix and its ID look random, so they do not compress. */
export function podIdentity(number: number): Identity {
  const suffix = ((number + 1) * SUFFIX_STEP).toString(36).slice(-SUFFIX_LENGTH)
  const id = createHash('sha256').update(suffix).digest('hex').slice(0, 32)
  return {
    name: `checkout-7d9f8b6c5d-${suffix}`,
    tags: { role: 'checkout', zone: ZONES[number % ZONES.length], version: '2.14.3', id },
  }
}
