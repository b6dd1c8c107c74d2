/** Module hooks that load some modules with other code, and `node:test` from another module. */
import type { LoadHook, ResolveHook } from 'node:module'

export interface Replacement {
  url: string
  code: string
}

export interface HookData {
  replacement: Replacement | readonly Replacement[] | undefined
  /** The URL of the module that stands in for `node:test`. */
  collector?: string
}

let data: HookData

export function initialize(given: HookData): void {
  data = given
}

export const resolve: ResolveHook = (specifier, context, next) => {
  const { collector } = data
  const isRedirected = specifier === 'node:test' && collector !== undefined && context.parentURL !== collector
  return next(isRedirected ? collector : specifier, context)
}

export const load: LoadHook = (url, context, next) => {
  const source = [data.replacement].flat().find((one) => one?.url === url)?.code
  return source === undefined ? next(url, context) : { format: 'module', source, shortCircuit: true }
}
