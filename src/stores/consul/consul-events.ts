/**
 * Events of `consul event`. They travel as user events whose name begins with `consul:event:`. Each
 * node decides itself whether an event is for it: see `shouldProcessUserEvent` in Consul.
 */

import { textOf } from '../../util/bytes.ts'
import type { Patterns } from '../../wire/filters/tag-filters.ts'
import { Malformed, Reader } from '../../wire/msgpack/reader.ts'
import type { CatalogService } from './catalog.ts'

/** An event of `consul event` that is for this node. */
export interface ConsulEvent {
  readonly id: string
  readonly name: string
  readonly payload: Uint8Array
}

export const EVENT_PREFIX = 'consul:event:'
/** The event of `consul exec`, which asks agents to run a command. Members ignore it. */
const REMOTE_EXEC = '_rexec'

/**
 * The fields of Consul's `UserEvent` that are read: id, name, payload, and filters for
 * node, service and tag.
 */
const FIELDS = ['ID', 'n', 'p', 'nf', 'sf', 'tf'] as const

/** The event in a user event; undefined if it is malformed or not for this node. */
export function consulEventIn(
  payload: Uint8Array,
  node: string,
  services: readonly CatalogService[],
  patterns: Patterns,
): ConsulEvent | undefined {
  const fields = fieldsOf(payload)
  if (fields === undefined) return undefined
  const text = (field: (typeof FIELDS)[number]) => textOf(fields.get(field) ?? new Uint8Array(0))
  const [name, nodeFilter, serviceFilter, tagFilter] = [text('n'), text('nf'), text('sf'), text('tf')]
  if (name === REMOTE_EXEC || (nodeFilter !== '' && !patterns.isIn(nodeFilter, node))) return undefined
  const isServed = services.some(
    ({ Service, Tags }) =>
      patterns.isIn(serviceFilter, Service) &&
      (tagFilter === '' || Tags.some((tag) => patterns.isIn(tagFilter, tag))),
  )
  if (serviceFilter !== '' && !isServed) return undefined
  return { id: text('ID'), name, payload: fields.get('p') ?? new Uint8Array(0) }
}

function fieldsOf(payload: Uint8Array): Map<string, Uint8Array> | undefined {
  const reader = new Reader().reset(payload)
  const fields = new Map<string, Uint8Array>()
  try {
    for (let left = reader.map(); left > 0; left--) {
      const name = textOf(reader.rawView())
      if (!FIELDS.some((field) => field === name)) {
        reader.skip()
        continue
      }
      fields.set(name, reader.rawView().slice())
    }
    return fields
  } catch (error) {
    if (error instanceof Malformed) return undefined
    throw error
  }
}
