/** Finds NaN in a state. Arithmetic on a property that is missing produces it. */
import { isPlainObject } from '../../util/plain-object.ts'
import type { Outline } from './outline.ts'
import { describePath, hasPart, partAt, type Step } from './paths.ts'

/** The path of a NaN that `before` does not have. */
export function findNewNaN(state: unknown, before: unknown): string | undefined {
  const known = new Set(pathsOfNaN(before, []))
  for (const path of pathsOfNaN(state, [])) if (!known.has(path)) return path
  return undefined
}

/** The path of a NaN in a property of the outline that the former state has lacked. That is seldom needed. */
export function findNaNOfMissing(
  state: unknown,
  outline: Outline,
  former: () => unknown,
): string | undefined {
  const found = [...outlinedNaNs(state, outline, [])]
  const before = found.length === 0 ? undefined : former()
  const steps = found.find((one) => !hasPart(partAt(before, one.slice(0, -1)), one[one.length - 1]))
  return steps && describePath('state', steps)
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
