/**
 * The filter of the member list. `role=db` matches that value of that tag, and `role=` any value.
 * Any other term matches a whole status, or a part of a name, an address or a tag. Case and
 * the Unicode form are ignored.
 */
import { DRAIN_TAG, STALL_TAG, STARTING_TAG } from '../../options/reserved-tags.ts'
import { printable } from '../../util/printable.ts'
import { CONDITIONS } from '../page-state.ts'
import type { MemberRecord } from '../records.ts'

/** A member keeps these after it has left or failed, so the name of a status does not match them. */
const STATUS_TAGS = [DRAIN_TAG, STALL_TAG, STARTING_TAG].map((tag) => `${tag}=true`)

export interface Term {
  readonly text: string
  /** Whether it follows a minus, and so must not match. */
  readonly isExcluded: boolean
}

/** The texts of a member as `folded()` returns them. */
export interface Searchable {
  readonly nameAndAddress: string
  /** Each as the page shows it: `role=db`. */
  readonly tags: readonly string[]
}

/** Spaces separate the terms, except between double quotes. A whole tag of a member is one term without them. */
export function parseFilter(filter: string, members: readonly Searchable[]): Term[] {
  const whole = folded(filter)
  const pasted = new Set(members.flatMap(({ tags }) => tags.filter((tag) => whole.includes(tag))))
  const longestFirst = [...pasted].sort((a, b) => b.length - a.length)
  const terms: Term[] = []
  for (let rest = whole.trimStart(); rest !== ''; ) {
    const { length, ...term } = leadingTag(rest, longestFirst) ?? leadingWord(rest)
    if (term.text !== '') terms.push(term)
    rest = rest.slice(length).trimStart()
  }
  return terms
}

/** `length`: the characters that it takes in the filter. */
type ParsedTerm = Term & { readonly length: number }

function leadingTag(filter: string, tags: readonly string[]): ParsedTerm | undefined {
  for (const sign of ['', '-']) {
    const text = tags.find((tag) => `${filter} `.startsWith(`${sign}${tag} `))
    if (text !== undefined) return { text, isExcluded: sign === '-', length: sign.length + text.length }
  }
  return undefined
}

function leadingWord(filter: string): ParsedTerm {
  const [word] = filter.match(/^(?:[^\s"]|"[^"]*"?)+/) ?? [filter]
  return { text: word.replace(/^-|"/g, ''), isExcluded: word.startsWith('-'), length: word.length }
}

export function searchableOf({ name, address, port, tags }: MemberRecord): Searchable {
  return {
    nameAndAddress: folded(`${name}\n${address}:${port}`),
    tags: Object.entries(tags).map(([tag, value]) => folded(printable(`${tag}=${value}`))),
  }
}

function folded(text: string): string {
  return text.toLowerCase().normalize('NFC')
}

export function matchesAll(terms: readonly Term[], member: Searchable, status: string): boolean {
  return terms.every(({ text, isExcluded }) => matches(text, member, status) !== isExcluded)
}

function matches(text: string, { nameAndAddress, tags }: Searchable, status: string): boolean {
  if (text === status || nameAndAddress.includes(text)) return true
  if (CONDITIONS.some((one) => one === text))
    return tags.some((tag) => tag.includes(text) && !STATUS_TAGS.includes(tag))
  const equalsAt = text.indexOf('=')
  if (equalsAt < 0) return tags.some((tag) => tag.includes(text))
  return equalsAt === text.length - 1 ? tags.some((tag) => tag.startsWith(text)) : tags.includes(text)
}
