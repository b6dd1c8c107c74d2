/** The place of a part within a value. Maps and Sets count as the arrays that they are written as. */

export type Step = string | number

const MAX_SHOWN_PATH_LENGTH = 200

/** For a message, as in `state.items[1].count`. */
export function describePath(name: string, steps: readonly Step[]): string {
  const path = steps.map((step) => (typeof step === 'number' ? `[${step}]` : `.${step}`)).join('')
  return name + path.slice(0, MAX_SHOWN_PATH_LENGTH)
}

/** In the path of an annotation, a dot separates the steps, and a backslash escapes. */
export function escapeStep(step: Step): Step {
  return typeof step === 'number' ? step : step.replace(/[\\.]/g, '\\$&')
}

export function stepsOf(path: string): string[] {
  if (!path.includes('\\')) return path.split('.')
  return Array.from(`${path}.`.matchAll(/((?:\\.|[^\\.])*)\./gs), ([, step]) => step.replace(/\\(.)/gs, '$1'))
}

/** It follows only own properties, so that no name, such as `__proto__`, needs a rule. */
export function partAt(root: unknown, steps: readonly string[], open = (part: unknown) => part): unknown {
  let part = open(root)
  for (const step of steps) part = hasPart(part, step) ? open(part[step]) : undefined
  return part
}

export function hasPart(value: unknown, step: string): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && Object.hasOwn(value, step)
}

/** An assignment to `__proto__` would set the prototype. */
export function addPart(parent: object, name: string, value: unknown): void {
  Object.defineProperty(parent, name, { value, writable: true, enumerable: true, configurable: true })
}
