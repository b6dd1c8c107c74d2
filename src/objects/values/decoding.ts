/** Reads the texts of `encoding.ts`. */
import { TYPES_MARK } from '../../util/types-mark.ts'
import { hasPart, partAt, stepsOf } from './paths.ts'

/** `[type]`, `[type, the types of its parts]`, or only the latter. */
type TypeTree = readonly [type: unknown, parts?: TypesByPath] | TypesByPath
type TypesByPath = { readonly [path: string]: TypeTree }

export interface Annotations {
  readonly values?: TypeTree
  /** By the first path of each shared object: its other paths. */
  readonly referentialEqualities?: Readonly<Record<string, readonly string[]>>
  /** The steps to each such object. */
  readonly withoutPrototype?: readonly (readonly string[])[]
}

export function decode(text: string): unknown {
  if (text === '') return undefined
  const mark = text.indexOf(TYPES_MARK)
  if (mark < 0) return JSON.parse(text)
  return restore(JSON.parse(text.slice(0, mark)), ownFieldsOf(JSON.parse(text.slice(mark + 1))), false)
}

/** For annotations. A field that they lack must not come from `Object.prototype`, where a method can put any name. */
export function ownFieldsOf<Fields>(json: Fields): Fields {
  return Object.setPrototypeOf(Object(json), null)
}

/**
 * Changes `json` in place. `mayBeEdited`: an operator may have changed the JSON alone. An annotation then applies
 * only where its value still fits.
 */
export function restore(json: unknown, annotations: Annotations, mayBeEdited: boolean): unknown {
  const { values, referentialEqualities, withoutPrototype } = annotations
  let shared = referentialEqualities && Object.entries(referentialEqualities)
  if (mayBeEdited) shared = shared?.map(([first, others]) => [first, stillEqual(json, first, others)])
  for (const steps of withoutPrototype ?? []) {
    const part = partAt(json, steps)
    if (typeof part === 'object' && part !== null && !Array.isArray(part)) Object.setPrototypeOf(part, null)
  }
  const root = values ? revive(json, values, mayBeEdited) : json
  if (shared) share(root, shared)
  return root
}

function stillEqual(json: unknown, first: string, others: readonly string[]): string[] {
  const textAt = (path: string): string => JSON.stringify(partAt(json, stepsOf(path)))
  const original = textAt(first)
  return others.filter((other) => textAt(other) === original)
}

function revive(json: unknown, tree: TypeTree, mayBeEdited: boolean): unknown {
  if (!isTyped(tree)) return reviveParts(json, tree, mayBeEdited)
  const [type, parts] = tree
  if (mayBeEdited && !fits(type, json)) return json
  return fromJson(type, parts ? reviveParts(json, parts, mayBeEdited) : json)
}

function reviveParts(json: unknown, parts: TypesByPath, mayBeEdited: boolean): unknown {
  for (const path of Object.keys(parts)) {
    const steps = stepsOf(path)
    const step = steps.pop() ?? ''
    const parent = partAt(json, steps)
    if (hasPart(parent, step)) parent[step] = revive(parent[step], parts[path], mayBeEdited)
  }
  return json
}

function isTyped(tree: TypeTree): tree is Exclude<TypeTree, TypesByPath> {
  return Array.isArray(tree)
}

function fromJson(type: unknown, json: unknown): unknown {
  switch (type) {
    case 'undefined':
      return undefined
    case 'set':
      return new Set(Object(json))
    case 'map':
      return new Map(Object(json))
    case 'Date':
      return new Date(String(json))
    case 'bigint':
      return BigInt(String(json))
    case 'number':
      return Number(json)
    default: {
      const bytes = Buffer.from(String(json), 'base64')
      return Object(type)[1] === 'Buffer' ? bytes : new Uint8Array(bytes)
    }
  }
}

function fits(type: unknown, json: unknown): boolean {
  switch (type) {
    case 'undefined':
      return json === null
    case 'set':
      return Array.isArray(json)
    case 'map':
      return Array.isArray(json) && json.every((row) => Array.isArray(row) && row.length === 2)
    case 'Date':
      return (
        typeof json === 'string' && /^[+-]?\d{4,6}-\d\d-\d\d/.test(json) && !Number.isNaN(Date.parse(json))
      )
    case 'bigint':
      return Number.isSafeInteger(json) || (typeof json === 'string' && /^-?\d+$/.test(json))
    case 'number':
      return json === 'NaN' || json === 'Infinity' || json === '-Infinity'
    default:
      return typeof json === 'string' && json.length % 4 === 0 && /^[A-Za-z\d+/]*={0,2}$/.test(json)
  }
}

/** A Map or a Set is an array meanwhile, since it would be searched anew for each of its shared objects. */
function share(root: unknown, shared: readonly (readonly [string, readonly string[]])[]): void {
  const maps = new Map<Map<unknown, unknown>, [unknown, unknown][]>()
  const sets = new Map<Set<unknown>, unknown[]>()
  const asArray = (part: unknown): unknown => {
    if (part instanceof Map) return maps.get(part) ?? maps.set(part, [...part]).get(part)
    return part instanceof Set ? (sets.get(part) ?? sets.set(part, [...part]).get(part)) : part
  }
  const placeAt = (path: string) => {
    const steps = stepsOf(path)
    const [step] = steps.splice(-1)
    const parent = partAt(root, steps, asArray)
    return hasPart(parent, step) ? { parent, step } : undefined
  }
  for (const [first, others] of shared) {
    const source = placeAt(first)
    for (const target of others.map(placeAt))
      if (source && target) target.parent[target.step] = source.parent[source.step]
  }
  for (const [map, rows] of maps) {
    map.clear()
    for (const [key, item] of rows) map.set(key, item)
  }
  for (const [set, items] of sets) {
    set.clear()
    for (const item of items) set.add(item)
  }
}
