/**
 * Admission control for new members, by network, name, the application's rules and its admission
 * module. It corresponds to memberlist's `AliveDelegate` and `MergeDelegate`. Rejections are
 * counted, and reported to the application at most every ten seconds per name.
 *
 * New names are also limited, since a peer with the key can invent members, and each costs memory
 * on every member:
 *
 *     source                                    new names
 *     a push/pull that this node started        up to `maxMembers` in total
 *     packets and push/pulls from an address    also a burst of 16,384, then 1,024 a second
 *
 * A packet can have a forged address, so only `maxMembers` bounds memory. The rate limit stops a
 * faulty member from filling the table.
 */

import type { AdmitRules, Candidate } from '../../options/admission.ts'
import { isValidName } from '../../options/admission.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import { decodeText, toLatin } from '../../util/bytes.ts'
import { messageOf } from '../../util/error-text.ts'
import { Throttle, TokenBucket } from '../../util/rate-limits.ts'
import { formatIp, parseIp } from '../../wire/address.ts'
import type { Claim } from '../../wire/messages/claim.ts'
import { Networks } from '../../wire/networks.ts'
import { decodeTags, MAX_TAGS_BYTES, tagValues } from '../../wire/tags.ts'
import type { GossipContext } from '../context.ts'
import type { GossipEnvironment } from '../environment.ts'
import { addressStart } from '../table/claim-validation.ts'
import { LinkAdmission } from './link-admission.ts'

/** Milliseconds between two reports about one name. */
const REPORT_INTERVAL_MS = 10_000
const MAX_REPORTED_NAMES = 1_024
const SERF_VERSION_OFFSET = 5
/** The rate limit for new names from one address. */
const NEW_NAME_BURST = 16_384
const NEW_NAMES_PER_SECOND = 1_024
const MAX_SOURCES = 1_024
const WARN_INTERVAL_MS = 60_000

export class Admission {
  /** Whether the application has rules for new members. */
  readonly hasRules: boolean
  readonly links: LinkAdmission
  readonly #context: GossipContext
  readonly #environment: GossipEnvironment
  readonly #networks: Networks
  readonly #reports = new Throttle<string>(REPORT_INTERVAL_MS, MAX_REPORTED_NAMES)
  readonly #newNames = new BoundedMap<string, TokenBucket>(MAX_SOURCES)
  readonly #warnings = new Throttle<'new names'>(WARN_INTERVAL_MS, 1)

  constructor(context: GossipContext, environment: GossipEnvironment) {
    this.#context = context
    this.#environment = environment
    this.#networks = new Networks(context.settings.cidrsAllowed)
    this.links = new LinkAdmission(context)
    this.hasRules = Object.keys(context.settings.admit).length > 0
  }

  /** Whether every member may be in the cluster, so that `admits` need not be asked. */
  get isOpen(): boolean {
    const { cidrsAllowed, validateNodeNames } = this.#context.settings
    const isAsked = this.hasRules || this.#environment.vetoes?.()?.alive !== undefined
    return cidrsAllowed.length === 0 && !validateNodeNames && !isAsked
  }

  /** Whether a member may be in the cluster. */
  admits(claim: Claim): boolean {
    const reason = this.#rejectionOf(claim) || this.#veto(claim)
    this.links.onVerdict(claim, reason === '')
    if (reason === '') return true
    this.#context.counters.add('drop.refused')
    this.#report(claim, reason)
    return false
  }

  /** Whether `cidrsAllowed` allows a connection from this address. */
  allowsAddress(ip: string): boolean {
    return this.#networks.allows(parseIp(ip) ?? new Uint8Array(0))
  }

  /** Whether this process of a member may open links. */
  admitsLink(name: Uint8Array, sender: number): boolean {
    return this.isOpen || this.links.admits(name, sender)
  }

  /** Whether one more name is accepted from this IP address, which is empty if no rate applies. */
  admitsNewName(source: string): boolean {
    const { members, counters, settings, clock } = this.#context
    if (members.size >= settings.maxMembers) {
      counters.add('drop.too-many-members')
      this.#warn(`there are ${members.size} members, as many as maxMembers allows`, source)
      return false
    }
    if (source === '') return true
    const bucket =
      this.#newNames.get(source) ?? new TokenBucket(NEW_NAME_BURST, NEW_NAMES_PER_SECOND, clock.now)
    // Set again, it is the newest entry, and the last one to be dropped.
    this.#newNames.set(source, bucket)
    if (bucket.take(clock.now)) return true
    counters.add('drop.new-names-rate')
    this.#warn(`more than ${NEW_NAMES_PER_SECOND} a second`, source)
    return false
  }

  /** Why the rules refuse a member of a cluster that is to be joined; empty when they do not. */
  rejectionOf(claim: Claim): string {
    const reason = this.#rejectionOf(claim)
    return reason === '' ? '' : `${candidateOf(claim).name}: ${reason}`
  }

  /** Why the application's module refuses a cluster; empty when it does not. */
  mergeVeto(members: readonly Candidate[]): string {
    return ask(() => this.#environment.vetoes?.()?.merge?.(members))
  }

  #rejectionOf(claim: Claim): string {
    const { cidrsAllowed, validateNodeNames, admit } = this.#context.settings
    if (cidrsAllowed.length > 0 && !this.#networks.allows(claim.bytes, addressStart(claim), claim.addressEnd))
      return 'its address is in none of the allowed networks'
    if (validateNodeNames && !isValidName(claim.bytes, claim.nodeStart, claim.nodeEnd))
      return 'its name has characters other than A-Z, a-z, 0-9, - and ., or more than 128 of them'
    if (!this.hasRules) return ''
    if (claim.metaEnd - claim.metaStart > MAX_TAGS_BYTES)
      return `its tags take more than ${MAX_TAGS_BYTES} bytes when encoded`
    return brokenRule(admit, candidateOf(claim))
  }

  #veto(claim: Claim): string {
    const vetoes = this.#environment.vetoes?.()
    return vetoes?.alive === undefined ? '' : ask(() => vetoes.alive?.(candidateOf(claim)))
  }

  #report(claim: Claim, reason: string): void {
    const { outbox, clock } = this.#context
    if (!this.#reports.allows(toLatin(claim.bytes, claim.nodeStart, claim.nodeEnd), clock.now)) return
    const { name, address, port } = candidateOf(claim)
    const refusal = { type: 'member-refused', name, ip: address, port, reason } as const
    outbox.toDispatch({ type: 'notice', notice: refusal })
  }

  #warn(reason: string, source: string): void {
    const { log, clock } = this.#context
    if (!this.#warnings.allows('new names', clock.now)) return
    const from = source === '' ? '' : ` from ${source}`
    log('warn', `new members${from} are dropped: ${reason}`)
  }
}

/** A claim as an object, for rules and modules. */
export function candidateOf(claim: Claim): Candidate {
  const { bytes, nodeStart, nodeEnd, metaStart, metaEnd, versionsStart } = claim
  return {
    name: decodeText(bytes.subarray(nodeStart, nodeEnd)),
    address: formatIp(bytes, addressStart(claim), claim.addressEnd),
    port: claim.port,
    tags: decodeTags(bytes.slice(metaStart, metaEnd)),
    protocol: bytes[versionsStart + SERF_VERSION_OFFSET],
  }
}

/** The first rule that a member breaks; empty when it breaks none. */
function brokenRule(rules: AdmitRules, { name, tags, protocol }: Candidate): string {
  for (const [tag, wanted] of Object.entries(rules.tags ?? {})) {
    const values = typeof wanted === 'string' ? [wanted] : wanted
    const value = Object.hasOwn(tags, tag) ? tags[tag] : undefined
    if (value === undefined) return `it has no tag ${tag}`
    const isAllowed = values.includes(value) || tagValues(value).every((one) => values.includes(one))
    if (values.length > 0 && !isAllowed) return `its tag ${tag} is none of ${values.join(', ')}`
  }
  const { namePrefixes = [], nameSuffixes = [] } = rules
  if (namePrefixes.length > 0 && !namePrefixes.some((prefix) => name.startsWith(prefix)))
    return `its name begins with none of ${namePrefixes.join(', ')}`
  if (nameSuffixes.length > 0 && !nameSuffixes.some((suffix) => name.endsWith(suffix)))
    return `its name ends with none of ${nameSuffixes.join(', ')}`
  const { least: min = 0, most: max = 255 } = rules.protocol ?? {}
  if (protocol >= min && protocol <= max) return ''
  return `it speaks Serf protocol ${protocol}, not ${min} to ${max}`
}

/** Calls a function of the application's module. An error counts as a refusal. */
function ask(veto: () => string | undefined): string {
  try {
    return veto() ?? ''
  } catch (error) {
    return `the admission module threw: ${messageOf(error)}`
  }
}
