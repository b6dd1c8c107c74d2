/** One member: its tags, its versions, its round trip, and its history. */
import { useEffect, useRef } from 'preact/hooks'
import { rttText } from '../page/durations.ts'
import { linkText } from '../page/link-text.ts'
import type { HistoryRecord, Versions } from '../records.ts'
import type { Details } from './feed.ts'
import { details, selected, self, table } from './store.ts'
import { Ago, addressText, Moment, Name, StatusIcon } from './texts.tsx'

export function MemberDetails() {
  const name = selected.value ?? ''
  const loaded = details.value
  const closing = useRef<HTMLButtonElement>(null)
  // The keyboard focus moves here, and is restored afterwards.
  useEffect(() => {
    const before = document.activeElement
    closing.current?.focus({ preventScroll: true })
    return () => {
      if (before instanceof HTMLElement) before.focus({ preventScroll: true })
    }
  }, [])
  return (
    <section class="card details" aria-labelledby="details-title">
      <h2 id="details-title">
        <Name text={name} />
      </h2>
      <button
        ref={closing}
        type="button"
        class="close"
        aria-label="Close"
        onClick={() => {
          selected.value = undefined
        }}
      >
        ✕
      </button>
      {loaded === 'gone' && <p class="empty">This member is not in the cluster any more.</p>}
      {loaded !== 'gone' && loaded !== undefined && <Properties {...loaded} />}
    </section>
  )
}

function Properties({ member, path, history, links }: Details) {
  const condition = table.row(member.name)?.condition ?? member.status
  const tags = Object.entries(member.tags)
  return (
    <div class="scroll">
      <dl>
        <dt>Status</dt>
        <dd>
          <StatusIcon condition={condition} /> {condition}
          {member.changedAt !== null && (
            <>
              , changed <Ago at={member.changedAt} />
            </>
          )}
        </dd>
        <dt>Address</dt>
        <dd class="code">{addressText(member)}</dd>
        {member.name !== self.value && (
          <>
            <dt>Round trip</dt>
            <dd>
              {path?.rtt == null ? 'unknown' : rttText(path.rtt)}
              {path?.path != null && `, ${path.path}`}
            </dd>
          </>
        )}
        {links.length > 0 && (
          <>
            <dt>Links</dt>
            <dd>
              {links.map((link, i) => (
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
      <h3>History</h3>
      {history.length === 0 && <p class="faint">No changes are remembered.</p>}
      <ol class="log">
        {history.toReversed().map((entry, i) => (
          <li key={`${entry.at}-${i}`} data-tone={TONES[entry.change]}>
            <Moment at={entry.at} />
            <p>
              <Change {...entry} />
            </p>
          </li>
        ))}
      </ol>
    </div>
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
      {evidence !== null && (
        <>
          : <Name text={evidence} />
        </>
      )}{' '}
      <span class="faint">(incarnation {incarnation})</span>
    </>
  )
}

function rangeText({ current, min, max }: Versions): string {
  return `${current} (of ${min} to ${max})`
}
