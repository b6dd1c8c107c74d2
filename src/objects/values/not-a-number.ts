/** Finds NaN in a state. Arithmetic on a property that is missing produces it. */
import { isPlainObject } from '../../util/plain-object.ts'
import type { Outline } from './outline.ts'
import { describePath, hasPart, partAt, type Step } from './paths.ts'
import type { Shape } from './shape.ts'

/** The path of a NaN that `before` does not have. */
export function findNewNaN(state: unknown, before: unknown): string | undefined {
  const known = new Set(pathsOfNaN(before, []))
  for (const path of pathsOfNaN(state, [])) if (!known.has(path)) return path
  return undefined
}

/** The path of a NaN in a property that `initial` has, and that the former state has lacked. */
export function findNaNOfMissing(state: unknown, shape: Shape, former: () => unknown): string | undefined {
  const found = [...outlinedNaNs(state, shape.outline, [])]
  if (found.length === 0) return undefined
  const [before, initial] = [former(), shape.openBlank().state]
  const steps = found.find((one) => lacks(before, one) && !Number.isNaN(partAt(initial, one)))
  return steps && describePath('state', steps)
}

/** A part that was `null`, or another variant, is not missing: a method has now made it anew. */
function lacks(part: unknown, [step, ...rest]: readonly string[]): boolean {
  if (step === undefined || !isPlainObject(part)) return false
  return !Object.hasOwn(part, step) || lacks(part[step], rest)
}

function* pathsOfNaN(part: unknown, steps: readonly Step[]): Generator<string> {
  if (Number.isNaN(part)) yield describePath('state', steps)
  const items = part instanceof Map || part instanceof Set ? [...part] : part
  const entries = Array.isArray(items) ? items.entries() : isPlainObject(items) ? Object.entries(items) : []
  for (const [step, item] of entries) yield* pathsOfNaN(item, [...steps, step])
}

function* outlinedNaNs(
  part: unknown,
  outline: Outline,
  steps: readonly string[],
): Generator<readonly string[]> {
  if (Number.isNaN(part)) yield steps
  for (const [name, inner] of Object.entries(outline))
    if (hasPart(part, name)) yield* outlinedNaNs(part[name], inner, [...steps, name])
}
