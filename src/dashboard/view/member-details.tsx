/** One member: its tags, its versions, its round trip, and its history. */
import { useLayoutEffect, useRef } from 'preact/hooks'
import { rttText } from '../page/durations.ts'
import { linkText } from '../page/link-text.ts'
import type { Reading } from '../page/reading.ts'
import {
  type DetailsRecord,
  type HistoryRecord,
  isGone,
  type MemberRecord,
  type Versions,
} from '../records.ts'
import { feed } from './feed.ts'
import { Freshness } from './freshness.tsx'
import { closeDetails } from './navigation.ts'
import { rowOf, self } from './store.ts'
import { addressText, LastChange, Moment, Name, StatusIcon } from './texts.tsx'

interface Props {
  name: string
  poll: Reading<DetailsRecord>
}

export function MemberDetails({ name, poll }: Props) {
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
      <Content name={name} poll={poll} />
    </section>
  )
}

function Content({ name, poll }: Props) {
  if (poll.failure?.is('unknownMember'))
    return <p class="empty">This member is not in the cluster any more.</p>
  const loaded = poll.value
  if (loaded !== undefined)
    return (
      <div class="scroll" data-state={poll.state.value}>
        <Freshness of={poll} subject="details" />
        <Properties {...loaded} />
        <History history={loaded.history} />
      </div>
    )
  // Until its own request succeeds, the list has a part of the details.
  const listed = rowOf(name)?.member
  return (
    <div class="scroll" data-state={feed.state.value}>
      {listed !== undefined && <Freshness of={feed} subject="details" />}
      {listed !== undefined && <Properties member={listed} />}
      <Freshness of={poll} subject={listed === undefined ? 'details' : 'history and links'} />
    </div>
  )
}

function Properties({ member, path, links = [] }: Partial<DetailsRecord> & { member: MemberRecord }) {
  const row = rowOf(member.name)
  const condition = row?.member.status === member.status ? row.condition : member.status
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
      {path !== undefined && member.name !== self.value && !isGone(member) && (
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
  )
}

function History({ history }: Pick<DetailsRecord, 'history'>) {
  return (
    <>
      <h3>History</h3>
      {history.length === 0 && <p class="empty">No changes are remembered.</p>}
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
