/**
 * Why the calls of this process fail, for `doctor` and the dashboard. A gateway has no other source.
 *
 * An incident ends when all that has failed has responded again: each key, or in an outage each holder. Another
 * process may be the one that calls them next, so it also ends a minute after its last failure.
 */
import type { Clock } from '../../cluster/messaging/object-hooks.ts'
import type { RequestFailed } from '../../errors/links.ts'
import { BoundedSet } from '../../util/bounded-map.ts'
import { NEWER_CODE, UNCONFIRMED_CODE } from '../errors.ts'
import type { Finding } from '../troubles.ts'

const INCIDENT_TTL_MS = 60_000
/** Beyond this, an incident can end although its oldest keys have not responded. */
const MAX_SUBJECTS = 1_000

/** The worst comes first. */
const CAUSES = ['outage', 'newer', 'failedCalls'] as const
type Cause = (typeof CAUSES)[number]

interface Incident {
  /** The keys or holders that have not responded since their failure. */
  readonly subjects: Set<string>
  failedCalls: number
  lastAt: number
  /** The holder, the code or reason, and the text of the last failure. */
  member: string
  code: string
  detail: string
}

export class CallFailures {
  readonly #clock: Pick<Clock, 'now'>
  readonly #ownHolder: string | undefined
  readonly #incidents = new Map<Cause, Incident>()

  /** `ownHolder`: the name of this member if it holds the kind. That holder reports its troubles itself. */
  constructor(clock: Pick<Clock, 'now'>, ownHolder: string | undefined) {
    this.#clock = clock
    this.#ownHolder = ownHolder
  }

  /** A holder has returned a call, since its storage is unavailable. */
  onOutage(member: string, detail: string): void {
    if (member !== this.#ownHolder) this.#note('outage', member, member).detail = detail
  }

  onFailed(key: string, { member, reason, cause, mayHaveRun, message }: RequestFailed): void {
    if (member === undefined) return
    const isNewer = cause?.code === NEWER_CODE && !mayHaveRun
    // The error of a method is a response like any other.
    if (reason === 'threw' && !isNewer && cause?.code !== UNCONFIRMED_CODE)
      return this.onResponse(key, member)
    if (member === this.#ownHolder) return
    if (!isNewer && this.#current('outage')?.subjects.has(member)) {
      this.#note('outage', member, member).failedCalls += 1
      return
    }
    const incident = this.#note(isNewer ? 'newer' : 'failedCalls', key, member)
    incident.failedCalls += 1
    incident.code = reason === 'threw' ? String(cause?.code) : reason
    incident.detail = `${JSON.stringify(key)}: ${message}`
  }

  onResponse(key: string, member: string): void {
    if (this.#incidents.size === 0) return
    for (const cause of CAUSES) {
      const subjects = this.#current(cause)?.subjects
      subjects?.delete(cause === 'outage' ? member : key)
      if (subjects?.size === 0) this.#incidents.delete(cause)
    }
  }

  findings(): Finding[] {
    return CAUSES.flatMap((cause) => {
      const incident = this.#current(cause)
      if (incident === undefined) return []
      return [{ ...findingOf(cause, incident), ageMs: this.#clock.now() - incident.lastAt }]
    })
  }

  #note(cause: Cause, subject: string, member: string): Incident {
    const incident = this.#current(cause) ?? newIncident()
    incident.subjects.add(subject)
    incident.lastAt = this.#clock.now()
    incident.member = member
    this.#incidents.set(cause, incident)
    return incident
  }

  #current(cause: Cause): Incident | undefined {
    const incident = this.#incidents.get(cause)
    if (incident === undefined || this.#clock.now() - incident.lastAt < INCIDENT_TTL_MS) return incident
    this.#incidents.delete(cause)
    return undefined
  }
}

function newIncident(): Incident {
  return {
    subjects: new BoundedSet(MAX_SUBJECTS),
    failedCalls: 0,
    lastAt: 0,
    member: '',
    code: '',
    detail: '',
  }
}

function findingOf(trouble: Cause, { failedCalls, member, code, detail }: Incident): Finding {
  const holder = JSON.stringify(member)
  const failed = `${failedCalls} call(s) of this process have failed`
  if (trouble === 'outage') {
    const extent = `${holder} has reported it${failedCalls > 0 ? `, and ${failed}` : ''}`
    return { level: 'problem', trouble, extent, text: `${detail}. ${extent}` }
  }
  const extent = `${failed}, the last one at ${holder}${trouble === 'newer' ? '' : ` with ${code}`}`
  // Single calls also fail in a healthy service, for example with a short timeout.
  return {
    level: trouble === 'newer' ? 'problem' : 'warning',
    trouble,
    extent,
    text: `${failed}, the last one with ${code}. Key ${detail}`,
  }
}
