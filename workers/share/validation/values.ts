/** The values that messages of both directions contain. */
import { isIP } from 'node:net'
import type { EventSummary } from '../../../src/mail/event-summary.ts'
import { between, bytes, dictionary, integer, list, object, pair, type Shape, text, where } from './shapes.ts'

/** The facade's limit for tags and events. Below it, the member reports its own, lower limits. */
export const MAX_TEXT_CHARS = 65_536
/** The highest value of `maxMembers`. */
export const MAX_MEMBERS = 2 ** 20
/** `network.ts` asks about 1,000 members at a time. */
export const MAX_NAMES_PER_COMMAND = 1_000
export const MAX_SEEDS = 65_536
/** As in `event-summary.ts`. */
const MAX_STREAMS = 4_096
/** The error of a join names every seed. */
const MAX_MESSAGE_CHARS = 16 * 2 ** 20
const MAX_IP_CHARS = 128
const KEY_LENGTHS = [16, 24, 32]

export const name = text(MAX_TEXT_CHARS)
/** What gossip passes on from the network must pass here too, or a peer could detach a process. */
export const wireNumber = between(-(2 ** 64), 2 ** 64)
export const message = text(MAX_MESSAGE_CHARS)
export const port = integer(0, 65_535)
export const ip = where(text(MAX_IP_CHARS), (address) => isIP(address.split('%')[0]) !== 0)
export const hasKeyLength = ({ length }: ArrayLike<number>): boolean => KEY_LENGTHS.includes(length)
export const key = where(bytes(Math.max(...KEY_LENGTHS)), hasKeyLength)

export function tagsUpTo(maxTags: number): Shape<Record<string, string>> {
  const charsOf = (all: Record<string, string>) =>
    Object.entries(all).reduce((sum, [tag, value]) => sum + tag.length + value.length, 0)
  return where(dictionary(name, name, maxTags), (all) => charsOf(all) <= MAX_TEXT_CHARS)
}

export const tags = tagsUpTo(MAX_TEXT_CHARS)

export const summary = object<EventSummary>({
  streams: list(pair(message, pair(wireNumber, wireNumber)), MAX_STREAMS),
  nextTime: wireNumber,
  nextAgentTime: wireNumber,
})
