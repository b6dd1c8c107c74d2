/** Loads the application's admission module (option `admit`). */
import type { AdmitRules, Vetoes } from '../../src/options/admission.ts'

/** The code of a `Bound` if the module could not be loaded and nothing was bound. */
export const BAD_MODULE = 'BAD_MODULE'

/**
 * Returns the module's functions; undefined if no module is configured. Rejects if the module
 * cannot be loaded or does not export them.
 */
export async function loadVetoes({ module }: AdmitRules): Promise<Vetoes | undefined> {
  if (module === undefined) return undefined
  const name = module.export ?? 'default'
  const loaded: unknown = await import(module.url)
  const vetoes: unknown =
    typeof loaded === 'object' && loaded !== null ? Reflect.get(loaded, name) : undefined
  if (isVetoes(vetoes)) return vetoes
  throw new TypeError(`its export ${name} is not an object with the functions alive or merge`)
}

function isVetoes(value: unknown): value is Vetoes {
  if (typeof value !== 'object' || value === null) return false
  const calls = ['alive', 'merge']
    .map((name): unknown => Reflect.get(value, name))
    .filter((call) => call !== undefined)
  return calls.length > 0 && calls.every((call) => typeof call === 'function')
}
