/**
 * Joins: those of the application by `join()`, and automatic ones by kept seeds. The seeds of each
 * successful `join()` are kept.
 */
import type { GossipCommand } from '../../actors/commands.ts'
import type { ResolvedAddress } from '../../actors/mail.ts'
import type { Connection } from '../../actors/notices.ts'
import type { SeedOutcome } from '../../errors/errors.ts'
import {
  type FolkmootError,
  JoinFailed,
  JoinRefused,
  JoinUnconfirmed,
  seedErrors,
} from '../../errors/errors.ts'
import { staleKeyring } from '../../util/log-limiter.ts'
import type { Gauges } from '../../util/metric-names.ts'
import type { Claim } from '../../wire/messages/claim.ts'
import type { GossipContext } from '../context.ts'
import type { AdvertisedAddress } from '../local/advertised-address.ts'
import type { MemberStatuses } from '../membership/member-status.ts'
import type { AntiEntropy } from '../push-pull/anti-entropy.ts'
import type { MergeResult } from '../push-pull/state-merger.ts'
import type { OldEvents, Reason } from '../streams/exchange.ts'
import { isOwnMessage } from '../table/own-entry.ts'
import type { RememberedMember } from '../table/remembered.ts'
import { EntryReport } from './entry-report.ts'
import type { JoinConfirmation, JoinResult } from './join-confirmation.ts'
import { JoinWaits } from './join-waits.ts'
import type { Life, Rejoin, RejoinTry } from './rejoin.ts'
import type { RequiredMembers } from './required-members.ts'
import type { JoinRequest, SeedDialer } from './seed-dialer.ts'

type JoinCommand = GossipCommand & { type: 'join' }

/** Gets the error of a join, or undefined after a success. */
type OnEnd = (error: FolkmootError | undefined, outcomes: SeedOutcome[]) => void

/** Values of the gauge `folkmoot.connection`. */
const CONNECTIONS: Record<Connection, number> = { isolated: 0, joining: 1, joined: 2 }

export class Joins {
  readonly #context: GossipContext
  readonly #dialer: SeedDialer
  readonly #confirmation: JoinConfirmation
  readonly #required: RequiredMembers
  readonly #rejoin: Rejoin
  readonly #statuses: MemberStatuses
  readonly #antiEntropy: AntiEntropy
  readonly #address: AdvertisedAddress
  readonly #entryReport: EntryReport
  readonly waits: JoinWaits

  constructor(
    context: GossipContext,
    dialer: SeedDialer,
    confirmation: JoinConfirmation,
    required: RequiredMembers,
    rejoin: Rejoin,
    statuses: MemberStatuses,
    antiEntropy: AntiEntropy,
    address: AdvertisedAddress,
  ) {
    this.#context = context
    this.#dialer = dialer
    this.#confirmation = confirmation
    this.#required = required
    this.#rejoin = rejoin
    this.#statuses = statuses
    this.#antiEntropy = antiEntropy
    this.#address = address
    this.#entryReport = new EntryReport(context)
    this.waits = new JoinWaits(context, rejoin)
  }

  begin(life: Life): void {
    this.#rejoin.begin(life)
  }

  /**
   * The application's `join()`. It is answered when the join is confirmed or has failed. An error
   * has the outcomes of all seeds.
   */
  join(id: number, { seeds, ignoreOldEvents, ticket = 0 }: JoinCommand): void {
    const { outbox } = this.#context
    const oldEvents = this.#oldEvents(ignoreOldEvents)
    this.#start(ticket, { seeds, oldEvents, done: () => undefined }, (error, outcomes) => {
      // An unconfirmed join may still succeed.
      if (error === undefined || error instanceof JoinUnconfirmed) this.#rejoin.remember(seeds)
      if (error !== undefined) return outbox.replyError(id, error)
      outbox.reply<'join'>(id, { reached: outcomes.filter(({ reached }) => reached).length, outcomes })
    })
  }

  #oldEvents(ignoreOldEvents: boolean | undefined): OldEvents {
    if (ignoreOldEvents === undefined)
      return this.#context.settings.ignoreOldEvents ? this.#rejoin.oldEvents : 'deliver'
    return ignoreOldEvents ? 'ignore' : 'deliver'
  }

  /** Starts a join and announces it once a member is reached. */
  #start(ticket: number, request: JoinRequest, onEnd: OnEnd): void {
    const waiting = this.#confirmation.open(ticket, request.oldEvents)
    const done = (outcomes: SeedOutcome[]) => {
      request.done(outcomes)
      if (!outcomes.some(({ reached }) => reached)) {
        this.#confirmation.drop(waiting)
        return onEnd(unreachedError(outcomes, this.#context.settings.keyringFile), outcomes)
      }
      this.#announce()
      const onResult = (result: JoinResult) => onEnd(errorOf(result, outcomes), outcomes)
      this.#confirmation.settle(waiting, (result) => {
        if (result.kind === 'confirmed') this.#required.confirm(ticket, request.oldEvents, onResult)
        else onResult(result)
      })
    }
    const reached: JoinRequest['reached'] = (place, peerEntry) => {
      this.#confirmation.onReached(waiting, place, peerEntry)
    }
    this.#dialer.start(ticket, { ...request, reached, done })
  }

  /** Starts an automatic join. */
  #startRejoin({ kind, isAlone, request }: RejoinTry): void {
    // While this node is alone, its address may have changed without harm.
    if (isAlone) this.#address.lookUp()
    if (isAlone) this.waits.onAttempt()
    if (kind === 'entry') {
      return this.#start(0, request, (error) => {
        this.waits.onAttemptEnd(error)
        this.#entryReport.onEnd(error)
      })
    }
    const done = (outcomes: SeedOutcome[]) => {
      request.done(outcomes)
      this.waits.onAttemptEnd()
      if (kind === 'announced' && outcomes.some(({ reached }) => reached)) this.#announce()
    }
    this.#dialer.start(0, { ...request, done })
  }

  #announce(): void {
    this.#statuses.announceJoin()
    this.#antiEntropy.onJoined()
  }

  /** A message has arrived in a packet. `claim` is set for alive messages. */
  onMessage(claim?: Claim): void {
    if (!this.#confirmation.isWaiting) return
    const isOwn = claim !== undefined && isOwnMessage(this.#context, claim)
    this.#confirmation.onMessage(isOwn ? 'own' : 'other')
  }

  /** A member has acknowledged the ping of this number. */
  onAck(number: number): void {
    if (number < 0) this.#dialer.onAck(number)
    else this.#confirmation.onAck(number)
  }

  /** Another member has pinged this node by its name. */
  onPinged(): void {
    this.#confirmation.onMessage('own')
  }

  /** A push/pull that a peer started is finished. */
  onServed({ peerEntry }: MergeResult, reason: Reason): void {
    this.#confirmation.onServed(reason, peerEntry)
  }

  cancel(ticket: number): void {
    this.#dialer.cancel(ticket)
    this.#confirmation.cancel(ticket)
    this.#required.cancel(ticket)
  }

  /** Tries these members and the seeds at once, and the members until one was reached. */
  recall(members: readonly RememberedMember[]): void {
    this.#rejoin.recall(members)
  }

  /** Keeps seeds that the application had joined before an actor crashed. */
  remember(seeds: readonly string[]): void {
    this.#rejoin.remember(seeds)
  }

  /** The seeds that functions of the application name now. */
  foundSeeds(seeds: readonly string[]): void {
    this.#rejoin.found(seeds)
  }

  onResolved(lookup: number, places: readonly ResolvedAddress[], error: string): void {
    this.#dialer.onResolved(lookup, places, error)
  }

  /** This node leaves: ends all dialling. */
  stop(): void {
    this.#dialer.stop()
  }

  get wakeAt(): number {
    return Math.min(
      this.#dialer.wakeAt,
      this.#rejoin.wakeAt,
      this.#confirmation.wakeAt,
      this.#required.wakeAt,
      this.waits.wakeAt,
    )
  }

  wake(): void {
    this.#dialer.wake()
    this.#confirmation.wake()
    this.#required.wake()
    this.waits.check()
    const rejoin = this.#rejoin.due()
    if (rejoin !== undefined) this.#startRejoin(rejoin)
  }

  get connection(): Connection {
    return this.#rejoin.connection
  }

  get gauges(): Gauges {
    return { joins: this.#dialer.size, 'folkmoot.connection': CONNECTIONS[this.connection] }
  }
}

/** The error of a join that has reached no member: a refusal, if a member has refused it. */
function unreachedError(outcomes: SeedOutcome[], keyringFile: string): FolkmootError {
  const refused = outcomes.find(({ refusal }) => refusal !== undefined)
  if (refused?.refusal === undefined) return new JoinFailed(outcomes)
  const detail = seedErrors(outcomes)
  const cure = refused.refusal === 'key' && keyringFile !== '' ? `. ${staleKeyring(keyringFile)}` : ''
  return new JoinRefused(refused.refusal, detail + cure, outcomes)
}

function errorOf(result: JoinResult, outcomes: SeedOutcome[]): FolkmootError | undefined {
  switch (result.kind) {
    case 'confirmed':
      return undefined
    case 'refused':
      return new JoinRefused(result.reason, result.detail, outcomes)
    case 'unconfirmed':
      return new JoinUnconfirmed(result.reason, result.detail, outcomes)
  }
}
