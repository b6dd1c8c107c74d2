/** The option `ready: false`: a member that joins before it takes work. */

/** The tag of such a member until `setReady()`. Its value is `true`. */
export const STARTING_TAG = 'starting'

type Tags = Readonly<Record<string, string>>

export function withStartingTag(tags: Tags): Record<string, string> {
  return { ...tags, [STARTING_TAG]: 'true' }
}

export function withoutStartingTag({ [STARTING_TAG]: _, ...tags }: Tags): Record<string, string> {
  return tags
}
