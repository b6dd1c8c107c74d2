/** A link in words, for the details of a member. */
import type { LinkRecord } from '../records.ts'

const UNITS = ['bytes', 'kB', 'MB', 'GB', 'TB']

/** Without its error, which the page shows as quoted text. */
export function linkText(link: LinkRecord): string {
  const { direction, state, encrypted, topics, queuedBytes, pending, sentBytes, receivedBytes } = link
  const parts = [`${direction}, ${state}`]
  if (state === 'open' || state === 'closing') {
    if (link.path === 'direct') parts.push('direct')
    parts.push(encrypted ? 'encrypted' : 'unencrypted', countText(topics, 'topic'))
    parts.push(`${bytesText(sentBytes)} sent`, `${bytesText(receivedBytes)} received`)
  }
  if (queuedBytes > 0) parts.push(`${bytesText(queuedBytes)} queued`)
  if (pending > 0) parts.push(countText(pending, 'pending request'))
  return parts.join(', ')
}

function countText(count: number, noun: string): string {
  return `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`
}

export function bytesText(bytes: number): string {
  const power = Math.min(UNITS.length - 1, Math.floor(Math.log10(Math.max(1, bytes)) / 3))
  return `${(bytes / 1_000 ** power).toLocaleString('en', { maximumFractionDigits: 1 })} ${UNITS[power]}`
}
