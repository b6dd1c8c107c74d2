/** One member: its tags, its versions, its round trip, and its history. */
import { useLayoutEffect, useRef } from 'preact/hooks'
import { rttText } from '../page/durations.ts'
import { linkText } from '../page/link-text.ts'
import type { Row } from '../page/member-table.ts'
import { isSelfRefutation } from '../page-state.ts'
import { type HistoryRecord, isGone, type Versions } from '../records.ts'
import { Freshness } from './freshness.tsx'
import { closeDetails } from './navigation.ts'
import { feed, history, links, removed, self, table } from './store.ts'
import { addressText, LastChange, Moment, Name, StatusIcon } from './texts.tsx'

export function MemberDetails({ name }: { name: string }) {
  const closing = useRef<HTMLButtonElement>(null)
  useLayoutEffect(() => closing.current?.focus(), [])
  return (
    <section class="card details" aria-labelledby="details-title">
      <h2 id="details-title">
        <Name text={name} />
      </h2>
      <button ref={closing} type="button" class="close" aria-label="Close" onClick={closeDetails}>
        ✕
      </button>
      <Content name={name} />
    </section>
  )
}

function Content({ name }: { name: string }) {
  const row = table.value.row(name)
  return (
    <div class="scroll" data-state={feed.status.value}>
      <Freshness subject="details" />
      {row === undefined ? (
        <Absence name={name} />
      ) : (
        <>
          <Properties row={row} />
          <History name={name} />
        </>
      )}
    </div>
  )
}

/** A process that has just started lists only itself, which says nothing about the other members. */
function Absence({ name }: { name: string }) {
  if (removed.value === undefined) return null
  if (removed.value.includes(name)) return <p class="empty">This member is not in the cluster any more.</p>
  return (
    <p class="empty">
      This member is not known to <Name text={self.value} /> yet.
    </p>
  )
}

function Properties({ row: { member, condition, path } }: { row: Row }) {
  const ownLinks = links.value?.filter((link) => link.member === member.name) ?? []
  const tags = Object.entries(member.tags)
  return (
    <dl>
      <dt>Status</dt>
      <dd>
        <StatusIcon condition={condition} /> {condition}
        {member.changedAt !== null && (
          <>
            , {!member.isFirstSighting && 'changed '}
            <LastChange member={member} />
          </>
        )}
      </dd>
      <dt>Address</dt>
      <dd class="code">{addressText(member)}</dd>
      {member.name !== self.value && !isGone(member) && (
        <>
          <dt>Round trip</dt>
          <dd>
            {path?.rtt == null ? 'unknown' : rttText(path.rtt)}
            {path?.path != null && `, ${path.path}`}
          </dd>
        </>
      )}
      {ownLinks.length > 0 && (
        <>
          <dt>Links</dt>
          <dd>
            {ownLinks.map((link, i) => (
              <div key={`${link.direction}-${i}`}>
                {linkText(link)}
                {link.error !== null && (
                  <>
                    : <Name text={link.error} />
                  </>
                )}
              </div>
            ))}
          </dd>
        </>
      )}
      <dt>Tags</dt>
      <dd>
        {tags.length === 0 && <span class="faint">none</span>}
        <ul class="tags">
          {tags.map(([tag, value]) => (
            <li key={tag}>
              <Name text={tag} />=<Name text={value} />
            </li>
          ))}
        </ul>
      </dd>
      <dt>Protocols</dt>
      <dd>
        Serf {rangeText(member.versions.serf)}, memberlist {rangeText(member.versions.memberlist)}
      </dd>
    </dl>
  )
}

function History({ name }: { name: string }) {
  const entries = history.value?.filter((entry) => entry.name === name && !isSelfRefutation(entry)) ?? []
  return (
    <>
      <h3>History</h3>
      {entries.length === 0 && <p class="empty">No changes are remembered.</p>}
      <ol class="log">
        {entries.toReversed().map((entry, i) => (
          <li key={`${entry.at}-${i}`} data-tone={TONES[entry.change]}>
            <Moment at={entry.at} />
            <p>
              <Change {...entry} />
            </p>
          </li>
        ))}
      </ol>
    </>
  )
}

const TONES: Readonly<Record<string, string>> = {
  alive: 'good',
  refuted: 'good',
  dead: 'bad',
  suspect: 'doubt',
  confirmed: 'doubt',
}
const CHANGES: Readonly<Record<string, string>> = {
  dead: 'declared failed',
  suspect: 'suspected',
  confirmed: 'suspected also',
  refuted: 'refuted a suspicion',
}

/** The evidence of an exit is a sentence already. */
const SILENCES = new Map([
  ['silent', 'it stopped responding, and no exit was seen. Its host may be frozen, cut off or down'],
  ['silent in a roll call', 'it stopped responding together with other members, as in a network partition'],
])

function Change({ change, accuser, confirmations, evidence, incarnation }: HistoryRecord) {
  return (
    <>
      {CHANGES[change] ?? change}
      {accuser !== null && (
        <>
          {' '}
          by <Name text={accuser} />
        </>
      )}
      {confirmations > 0 && `, confirmed by ${confirmations} more`}
      {evidence !== null && <>: {SILENCES.get(evidence) ?? <Name text={evidence} />}</>}{' '}
      <span class="faint">(incarnation {incarnation})</span>
    </>
  )
}

function rangeText({ current, min, max }: Versions): string {
  return `${current} (of ${min} to ${max})`
}
