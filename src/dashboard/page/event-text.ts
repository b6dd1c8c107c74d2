/**
 * Describes events in words. Strings from other members are kept separate from the dashboard's own
 * words, so that they cannot imitate them.
 */
import type { EventRecord, MemberChangeRecord, MemberRecord, NoticeRecord } from '../records.ts'

/** An event as far as its text needs it: of members, the names are enough. */
export type DescribedEvent =
  | Exclude<EventRecord, MemberChangeRecord>
  | (Omit<MemberChangeRecord, 'members'> & { readonly members: readonly Pick<MemberRecord, 'name'>[] })

export interface Part {
  /**
   * `words` are the page's own; `member` is a name, and `quote` any other text that comes
   * from a member.
   */
  readonly kind: 'words' | 'member' | 'quote'
  readonly text: string
}

/** The tone of an event: a failure, a warning, a recovery, or routine. */
export type Tone = 'bad' | 'doubt' | 'good' | 'news'

/** Members that are named. All further ones are counted. */
const MAX_NAMED_MEMBERS = 3

export function toneOf({ type }: DescribedEvent): Tone {
  if (type === 'member-failed' || type === 'conflict-lost' || type === 'disk-error') return 'bad'
  if (type === 'member-join' || type === 'refuted' || type === 'host-recovered') return 'good'
  const isRoutine = [
    'member-leave',
    'member-update',
    'member-reap',
    'user-event',
    'query',
    'connection',
  ].includes(type)
  return isRoutine ? 'news' : 'doubt'
}

/** The parts, with spaces between them. */
export function eventParts(event: DescribedEvent): Part[] {
  return partsOf(event).flatMap((part, i) => (i === 0 || part.text === ',' ? [part] : [words(' '), part]))
}

export function eventText(event: DescribedEvent): string {
  return eventParts(event)
    .map(({ text }) => text)
    .join('')
}

function partsOf(event: DescribedEvent): Part[] {
  switch (event.type) {
    case 'member-join':
      return [...names(event.members), words('joined')]
    case 'member-leave':
      return [...names(event.members), words('left')]
    case 'member-update':
      return [...names(event.members), words(UPDATES[event.became ?? 'other'])]
    case 'member-reap':
      return [...names(event.members), words('removed from the list')]
    case 'member-failed':
      return [...names(event.members), words('failed'), ...suspectedBy(event.accusers ?? [])]
    case 'suspect':
      return [...accuserOf(event.accuser), words('suspects'), member(event.member)]
    case 'confirmed':
      return [...accuserOf(event.accuser), words('suspects'), member(event.member), words('too')]
    case 'refuted':
      return [member(event.member), words('refuted the suspicion of'), ...accuserOf(event.accuser)]
    case 'user-event':
      return [words('event'), quote(event.name), ...payloadOf(event)]
    case 'query':
      return [...accuserOf(event.source ?? null), words('asks'), quote(event.name), ...payloadOf(event)]
    default: {
      const about = event.member === null ? [] : [member(event.member)]
      return [...about, words(NOTICES[event.type]), quote(event.detail)]
    }
  }
}

const UPDATES = { ready: 'became ready', draining: 'began to drain', other: 'changed tags or address' }

const NOTICES: Readonly<Record<NoticeRecord['type'], string>> = {
  'name-conflict': 'is the name of two members:',
  'conflict-lost': 'lost its name to another member:',
  'conflict-unresolved': 'is still the name of two members:',
  'member-restart': 'restarted:',
  'member-refused': 'was refused:',
  'join-refused': 'join refused:',
  connection: 'connection to the cluster:',
  'disk-error': 'disk error:',
  'host-stall': 'the event loop has been blocked for',
  'host-recovered': 'the event loop resumed after',
  restarted: 'a thread was restarted:',
  'messages-lost': 'published messages that may be missing here',
  'events-lost': 'sent events that are lost here:',
}

function words(text: string): Part {
  return { kind: 'words', text }
}

function member(text: string): Part {
  return { kind: 'member', text }
}

function quote(text: string): Part {
  return { kind: 'quote', text }
}

function accuserOf(name: string | null): Part[] {
  return [name === null ? words('a member') : member(name)]
}

function names(members: readonly Pick<MemberRecord, 'name'>[]): Part[] {
  return listed(members.map(({ name }) => name))
}

/** `a`, `a and b`, `a, b, c and 4 more`. */
function listed(all: readonly string[]): Part[] {
  const shown = all.length > MAX_NAMED_MEMBERS + 1 ? all.slice(0, MAX_NAMED_MEMBERS) : all
  const rest = all.length - shown.length
  const parts = shown.flatMap((name, i) => {
    if (i === 0) return [member(name)]
    return [words(rest === 0 && i === shown.length - 1 ? 'and' : ','), member(name)]
  })
  return rest === 0 ? parts : [...parts, words(`and ${rest.toLocaleString('en')} more`)]
}

function suspectedBy(accusers: readonly (string | null)[]): Part[] {
  const known = [...new Set(accusers)].filter((name) => name !== null)
  return known.length === 0 ? [] : [words('· suspected by'), ...listed(known)]
}

function payloadOf({ payload = '', base64 = '' }: { payload?: string; base64?: string }): Part[] {
  if (base64 !== '') return [words(`${Math.floor((base64.replace(/=+$/, '').length * 3) / 4)} bytes`)]
  return payload === '' ? [] : [quote(payload)]
}
