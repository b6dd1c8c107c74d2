/**
 * Finds options that have no effect. Most calls reject them with `assertKnownOptions()`. The calls
 * that earlier releases let them pass only warn, since such programs must keep working.
 */
import type { ClusterOptions } from './options.ts'

/** A warning for each option that the call does not have. */
export function ignoredOptions(call: string, options: unknown, known: readonly string[]): string[] {
  if (typeof options !== 'object' || options === null) return []
  return Object.keys(options)
    .filter((name) => !known.includes(name))
    .map((name) => `${call}: the option ${name} is ignored: there is only ${known.join(', ')}`)
}

/** The same for the parts of valid options of `Cluster.create()`. */
export function ignoredClusterOptions({ admit, reapRules, transport }: ClusterOptions): string[] {
  const transportModule = transport !== undefined && 'module' in transport ? transport : undefined
  return [
    ...ignoredOptions('admit.module', admit?.module, ['url', 'export']),
    ...ignoredOptions('transport', transportModule, ['module', 'export']),
    ...(reapRules ?? []).flatMap((rule) => ignoredOptions('reapRules', rule, ['tags', 'after'])),
  ]
}
