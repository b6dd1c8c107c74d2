/**
 * The tags with which Folkmoot marks a member as not ready. They count only with the value `true`,
 * and never reach the tags file.
 */

type Tags = Readonly<Record<string, string>>

/** From `ready: false` until `setReady()`. */
export const STARTING_TAG = 'starting'
/** From the start of `drain()`. */
export const DRAIN_TAG = 'draining'
/** While the main thread is stalled, with the `hostStall` action `tag`. */
export const STALL_TAG = 'host-stalled'

/** Applications may use any name without the prefix, so a further tag needs it. */
type ReservedTag = typeof STARTING_TAG | typeof DRAIN_TAG | typeof STALL_TAG | `folkmoot.${string}`

const RESERVED_TAGS: readonly ReservedTag[] = [STARTING_TAG, DRAIN_TAG, STALL_TAG]

export function reservedTagsOf(tags: Tags): string[] {
  return RESERVED_TAGS.filter((name) => tags[name] === 'true')
}

export function withoutReservedTags(tags: Tags, names = reservedTagsOf(tags)): Record<string, string> {
  return Object.fromEntries(Object.entries(tags).filter(([name]) => !names.includes(name)))
}

export function withStartingTag(tags: Tags): Record<string, string> {
  return { ...tags, [STARTING_TAG]: 'true' }
}
