/** Small inline components: names, times and status icons. */

import { useSignal } from '@preact/signals'
import { printable } from '../../util/printable.ts'
import { durationText } from '../page/durations.ts'
import type { Condition } from '../page-state.ts'
import type { MemberRecord } from '../records.ts'
import { openDetails } from './navigation.ts'
import { now, origin, shortNames } from './store.ts'

/**
 * A string from a member. It is always rendered as text, and cannot change the direction of other
 * text. `limit` is the number of characters that are shown until the user asks for all.
 */
export function Name({ text, limit = Number.POSITIVE_INFINITY }: { text: string; limit?: number }) {
  const shown = printable(text)
  return shown.length <= limit ? <bdi class="name">{shown}</bdi> : <LongText text={shown} limit={limit} />
}

function LongText({ text, limit }: { text: string; limit: number }) {
  const isWhole = useSignal(false)
  const toggle = () => {
    isWhole.value = !isWhole.value
  }
  return (
    <>
      <bdi class="name">{isWhole.value ? text : `${text.slice(0, limit)}…`}</bdi>{' '}
      <button type="button" class="more" aria-expanded={isWhole.value} onClick={toggle}>
        {isWhole.value ? 'less' : 'more'}
      </button>
    </>
  )
}

/** The process that serves the page. */
export function ProcessName() {
  const { name = '', pid = null } = origin.value ?? {}
  return (
    <>
      <Name text={name} />
      {pid !== null && ` (PID ${pid})`}
    </>
  )
}

const MAX_NAME_CHARS = 64

interface MemberNameProps {
  name: string
  fits?: (text: string) => boolean
}

/** The name of a member. If it is shortened, its tooltip and screen readers have all of it. */
export function MemberName({ name, fits = (text) => text.length <= MAX_NAME_CHARS }: MemberNameProps) {
  const whole = printable(name)
  if (fits(whole)) return <Name text={name} />
  return (
    <bdi class="name shortened" title={whole}>
      <span class="unseen">{whole}</span>
      <span aria-hidden="true">{shortNames.value.shorten(name, fits)}</span>
    </bdi>
  )
}

/** The name of a member as a button that opens its details. */
export function MemberLink({ name }: { name: string }) {
  return (
    <button type="button" class="link" onClick={({ currentTarget }) => openDetails(name, currentTarget)}>
      <MemberName name={name} />
    </button>
  )
}

export function addressText({ address, port }: { address: string; port: number }): string {
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`
}

const TIME_FORMAT = new Intl.DateTimeFormat(undefined, {
  hour: '2-digit',
  minute: '2-digit',
  second: '2-digit',
})
const DATE_FORMAT = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'medium' })
const DAY_MS = 86_400_000

/** A time of the day; with the date if it was not today. */
export function Moment({ at }: { at: number }) {
  const isRecent = now.value - at < DAY_MS / 2
  return (
    <time dateTime={new Date(at).toISOString()} title={DATE_FORMAT.format(at)}>
      {(isRecent ? TIME_FORMAT : DATE_FORMAT).format(at)}
    </time>
  )
}

/** `5 min ago`, kept up to date. */
export function Ago({ at }: { at: number | null }) {
  if (at === null) return <span class="faint">–</span>
  return (
    <time dateTime={new Date(at).toISOString()} title={DATE_FORMAT.format(at)}>
      {durationText(now.value - at)} ago
    </time>
  )
}

/** A member that was first seen a moment ago may have been running for weeks. */
export function LastChange({ member: { changedAt, isFirstSighting } }: { member: MemberRecord }) {
  if (changedAt === null || !isFirstSighting) return <Ago at={changedAt} />
  return (
    <span class="faint" title={`No change since it was first seen, on ${DATE_FORMAT.format(changedAt)}`}>
      known {durationText(now.value - changedAt)}
    </span>
  )
}

/** Each condition has its own shape, so that it can be recognised without colours. */
export function StatusIcon({ condition }: { condition: Condition }) {
  return (
    <svg
      class="sign"
      data-condition={condition}
      viewBox="0 0 16 16"
      width="16"
      height="16"
      aria-hidden="true"
    >
      {SHAPES[condition]}
    </svg>
  )
}

const SHAPES: Readonly<Record<Condition, preact.JSX.Element>> = {
  alive: <circle cx="8" cy="8" r="4" />,
  left: <circle cx="8" cy="8" r="3.5" class="hollow" />,
  leaving: <path d="M3 8h9M8.5 4.5 12 8l-3.5 3.5" class="line" />,
  starting: <path d="M8 13V4M4.5 7.5 8 4l3.5 3.5" class="line" />,
  draining: <path d="M8 3v9M4.5 8.5 8 12l3.5-3.5" class="line" />,
  stalled: <path d="M5.5 3.5v9m5-9v9" class="line thick" />,
  suspect: <path d="M8 2.5 14 13H2z" />,
  'half-open': (
    <>
      <circle cx="8" cy="8" r="5" class="hollow" />
      <path d="M8 3a5 5 0 0 0 0 10z" />
    </>
  ),
  failed: <path d="M3.5 3.5l9 9m0-9-9 9" class="line thick" />,
}
