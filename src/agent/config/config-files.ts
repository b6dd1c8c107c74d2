/**
 * Layered configuration, like Serf's `MergeConfig`: defaults, then files in order, then flags.
 * Later strings and numbers win unless they are empty or zero. A boolean that is on stays on. Lists
 * are concatenated, and tags are overridden individually.
 */
import { isDeepStrictEqual } from 'node:util'
import { parseDuration } from '../../util/durations.ts'
import { messageOf } from '../../util/error-text.ts'
import { parseJson } from '../../util/json-text.ts'
import { isSetting, SETTINGS, type SettingName } from './settings.ts'

/** The configuration is invalid. The message is for the operator. */
export class ConfigError extends Error {
  override readonly name = 'ConfigError'
}

/** A setting, checked against the table. */
type Value = string | boolean | number | bigint | readonly string[] | Readonly<Record<string, string>>

export class ConfigLayer {
  readonly #values = new Map<SettingName, Value>()

  set(name: SettingName, value: Value): void {
    this.#values.set(name, value)
  }

  text(name: SettingName): string {
    const value = this.#values.get(name)
    return typeof value === 'string' ? value : ''
  }

  isSet(name: SettingName): boolean {
    return this.#values.get(name) === true
  }

  /** An integer; 0 if it is not set. */
  int(name: SettingName): number {
    const value = this.#values.get(name)
    return typeof value === 'number' ? value : 0
  }

  /** Nanoseconds; 0 if it is not set. */
  duration(name: SettingName): bigint {
    const value = this.#values.get(name)
    return typeof value === 'bigint' ? value : 0n
  }

  list(name: SettingName): readonly string[] {
    const value = this.#values.get(name)
    return isTexts(value) ? value : []
  }

  tags(name: SettingName): Readonly<Record<string, string>> {
    const value = this.#values.get(name)
    return typeof value === 'object' && !isTexts(value) ? value : {}
  }

  /** An empty list is the same as none. */
  differsFrom(other: ConfigLayer, name: SettingName): boolean {
    if (SETTINGS[name].kind === 'list') return !isDeepStrictEqual(this.list(name), other.list(name))
    return !isDeepStrictEqual(this.#values.get(name), other.#values.get(name))
  }

  /** Returns this layer with a later one on top. */
  under(later: ConfigLayer): ConfigLayer {
    const merged = new ConfigLayer()
    for (const [name, value] of this.#values) merged.set(name, value)
    for (const [name, value] of later.#values) merged.#put(name, value)
    return merged
  }

  #put(name: SettingName, value: Value): void {
    const { kind } = SETTINGS[name]
    if (kind === 'list') return this.set(name, [...this.list(name), ...(isTexts(value) ? value : [])])
    if (kind === 'tags') return this.set(name, withTags(this.tags(name), value))
    const isNothing = value === '' || value === false || value === 0 || value === 0n
    // For the protocol version, negative numbers mean "not set" too.
    if (isNothing || (name === 'protocol' && typeof value === 'number' && value < 0)) return
    this.set(name, value)
  }
}

function isTexts(value: Value | undefined): value is readonly string[] {
  return Array.isArray(value)
}

function withTags(tags: Readonly<Record<string, string>>, value: Value): Record<string, string> {
  const merged: Record<string, string> = Object.assign(Object.create(null), tags)
  return typeof value === 'object' && !isTexts(value) ? Object.assign(merged, value) : merged
}

/**
 * Reads the settings in the text of a configuration file. Throws ConfigError, which names the file.
 */
export function readLayer(path: string, text: string): ConfigLayer {
  const wrong = (reason: string) => new ConfigError(`Error decoding '${path}': ${reason}`)
  const layer = new ConfigLayer()
  const unknown: string[] = []
  for (const [key, value] of flattened(objectOf(text, wrong))) {
    const name = isSetting(key) ? key : key.toLowerCase()
    if (!isSetting(name)) unknown.push(key)
    else if (value !== null) layer.set(name, settingFrom(name, value, wrong))
  }
  if (unknown.length > 0)
    throw wrong(`1 error(s) decoding:\n\n* '' has invalid keys: ${unknown.sort().join(', ')}`)
  return layer
}

/**
 * The settings of mDNS are in an object `mdns` with `interface`, `disable_ipv4` and `disable_ipv6`,
 * as in later releases of Serf.
 */
function flattened(settings: object): [string, unknown][] {
  return Object.entries(settings).flatMap(([key, value]): [string, unknown][] => {
    if (key.toLowerCase() !== 'mdns' || typeof value !== 'object' || value === null) return [[key, value]]
    return Object.entries(value).map(([name, inner]) => [`mdns_${name}`, inner])
  })
}

function objectOf(text: string, wrong: (reason: string) => ConfigError): object {
  if (text.trim() === '') throw wrong('the file is empty')
  let value: unknown
  try {
    value = parseJson(firstValue(text))
  } catch (error) {
    throw wrong(messageOf(error))
  }
  if (Array.isArray(value)) throw wrong("'' expected a map, got 'slice'")
  if (typeof value !== 'object' || value === null) throw wrong(`'' expected a map, got '${typeof value}'`)
  return value
}

/** The text up to the end of its first value. Like Go's decoder, this ignores the rest. */
function firstValue(text: string): string {
  let depth = 0
  let quote: 'in' | 'out' = 'out'
  for (let at = 0; at < text.length; at++) {
    const character = text[at]
    if (character === '\\' && quote === 'in') at += 1
    else if (character === '"') quote = quote === 'in' ? 'out' : 'in'
    else if (quote === 'in') continue
    else if (character === '{' || character === '[') depth += 1
    else if (character === '}' || character === ']') {
      depth -= 1
      if (depth === 0) return text.slice(0, at + 1)
    }
  }
  return text
}

/** Settings that no message shows, since many people can read the log of a service. */
const SECRETS: ReadonlySet<SettingName> = new Set<SettingName>(['encrypt_key', 'rpc_auth'])

function settingFrom(name: SettingName, value: unknown, wrong: (reason: string) => ConfigError): Value {
  const { kind } = SETTINGS[name]
  const shown = SECRETS.has(name) ? '' : `, value: '${String(value)}'`
  const expected = (type: string) =>
    wrong(
      `1 error(s) decoding:\n\n* '${name}' expected type '${type}', got unconvertible type '${goType(value)}'${shown}`,
    )
  switch (kind) {
    case 'text':
      if (typeof value === 'string') return value
      throw expected('string')
    case 'bool':
      if (typeof value === 'boolean') return value
      throw expected('bool')
    case 'int':
      if (typeof value === 'number') return Math.trunc(value)
      throw expected('int')
    case 'duration':
      if (typeof value !== 'string') throw expected('string')
      return durationOf(value, wrong)
    case 'list':
      if (Array.isArray(value) && value.every((item) => item === null || typeof item === 'string'))
        return value.map((item) => item ?? '')
      throw wrong(
        `1 error(s) decoding:\n\n* '${name}': source data must be an array or slice, got ${goType(value)}`,
      )
    default:
      return tagsFrom(name, value, wrong)
  }
}

/** Generators and templates write an empty string for an unset value, as Go does. */
export function durationOf(text: string, wrong: (reason: string) => ConfigError): bigint {
  if (text === '') return 0n
  try {
    return parseDuration(text)
  } catch (error) {
    throw wrong(messageOf(error))
  }
}

function tagsFrom(
  name: string,
  value: unknown,
  wrong: (reason: string) => ConfigError,
): Record<string, string> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw wrong(`1 error(s) decoding:\n\n* '${name}' expected a map, got '${goType(value)}'`)
  }
  const tags: Record<string, string> = Object.create(null)
  for (const [tag, text] of Object.entries(value)) {
    if (text !== null && typeof text !== 'string') {
      throw wrong(
        `1 error(s) decoding:\n\n* '${name}[${tag}]' expected type 'string', got unconvertible type '${goType(text)}'`,
      )
    }
    tags[tag] = text ?? ''
  }
  return tags
}

function goType(value: unknown): string {
  if (Array.isArray(value)) return 'slice'
  return (
    { number: 'float64', boolean: 'bool', object: 'map', string: 'string' }[String(typeof value)] ??
    typeof value
  )
}
