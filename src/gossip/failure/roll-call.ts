/**
 * Finds out that most members are unreachable. Probes would need up to eight intervals for each of
 * them, since the missing nacks raise the health score.
 *
 *     a sample is pinged --> all are pinged, in rounds --> the silent ones have failed
 *              '--------------------'--> over a quarter respond: the probes suffice
 *
 * This node may be the one that is cut off. So a roll call raises no suspicion, lasts about as long
 * as an unconfirmed one, and its verdicts stay local: see `local-verdicts.ts`. Its steps are
 * counted, not timed, so a slow node takes longer.
 */
import type { PingTarget } from '../../mail/mail.ts'
import { formatIp } from '../../wire/address.ts'
import type { GossipContext } from '../context.ts'
import { chooseRows } from '../table/node-list.ts'
import { pingTargetOf } from '../table/ping-target.ts'
import { isActive } from '../table/protocol-rules.ts'

export const STEPS_PER_INTERVAL = 4
/** Above about 1,300 members, this makes the rounds longer. */
export const MAX_PINGS_PER_STEP = 64
const SAMPLE_MEMBERS = 16
/** Rounds that call only the sample. Each takes a probe interval, and the last one also uses TCP. */
const SAMPLE_ROUNDS = 4
const MAX_RESPONDING_SHARE = 0.25
const ROUNDS = 8
/** The last rounds must bring no ack, or the network is lossy or has just healed. */
const QUIET_ROUNDS = 2
/** Each member gets one TCP ping, in one of these first rounds. */
const TCP_ROUNDS = ROUNDS - QUIET_ROUNDS
/** The rounds grow with the cluster as a suspicion does, up to this size. */
const MAX_SCALED_MEMBERS = 50
/**
 * The rounds together take at least this many probe intervals, however short suspicions are. With
 * the failed probe and the sample, they outlast a process that is blocked for 33 s, the longest
 * pause in the Lifeguard paper.
 */
const MIN_INTERVALS = 28

interface Pinged {
  readonly instance: number
  readonly incarnation: number
}

/** One roll call. */
export class RollCall {
  readonly #context: GossipContext
  /** By row. */
  readonly #silent = new Map<number, Pinged>()
  readonly #responders = new Set<number>()
  /** The responders that this node reaches directly. */
  readonly #relays: { ip: string; port: number }[] = []
  /** The rows that this round has yet to ping. */
  #pending: number[] = []
  #stepsLeft = 0
  #stepsPerRound = STEPS_PER_INTERVAL
  /** Negative while the sample is pinged. */
  #round = -SAMPLE_ROUNDS - 1
  #lastAckRound = this.#round

  constructor(context: GossipContext) {
    this.#context = context
    this.#add(SAMPLE_MEMBERS)
  }

  /** Whether enough members have responded to leave the others to the probes. */
  get isRefuted(): boolean {
    return this.#responders.size > MAX_RESPONDING_SHARE * (this.#responders.size + this.#silent.size)
  }

  /** Whether the sample is over, and no member has responded. */
  get isUnanswered(): boolean {
    return this.#round >= 0 && this.#responders.size === 0
  }

  /** Pings the next members. After the last round, it returns the rows of the silent ones instead. */
  step(): number[] | undefined {
    if (this.#stepsLeft <= 0 && this.#pending.length === 0) {
      this.#round += 1
      if (this.#round === 0) this.#addAll()
      this.#pending = this.#silentRows()
      const isQuiet = this.#round >= ROUNDS && this.#round - this.#lastAckRound > QUIET_ROUNDS
      if (isQuiet || this.#pending.length === 0) return this.#pending
      this.#stepsLeft = this.#stepsPerRound
    }
    const count = Math.ceil(this.#pending.length / Math.max(1, this.#stepsLeft--))
    const rows = this.#pending.splice(0, Math.min(count, MAX_PINGS_PER_STEP))
    const targets = rows.filter((row) => this.#isSilent(row)).map((row) => this.#targetOf(row))
    if (targets.length > 0) this.#context.outbox.toDetector({ type: 'ping-members', targets })
    return undefined
  }

  onAck(row: number, isDirect: boolean): void {
    const { members } = this.#context
    if (!this.#silent.delete(row)) return
    this.#responders.add(row)
    this.#lastAckRound = this.#round
    if (isDirect) this.#relays.push({ ip: formatIp(members.address(row)), port: members.port[row] })
  }

  #add(count: number): void {
    const { members, random, self } = this.#context
    const isNew = (row: number) =>
      row !== self.row && isActive(members.state[row]) && !this.#silent.has(row) && !this.#responders.has(row)
    for (const row of chooseRows(members.list, random, count, isNew))
      this.#silent.set(row, {
        instance: members.instance.get(row),
        incarnation: members.incarnation.get(row),
      })
  }

  #addAll(): void {
    const { members, settings, counters } = this.#context
    counters.add('folkmoot.roll-call.started')
    this.#add(members.list.size)
    const scale = Math.max(1, Math.log10(Math.min(members.aliveCount, MAX_SCALED_MEMBERS)))
    const intervals = Math.max(
      MIN_INTERVALS,
      settings.suspicionMult * settings.suspicionMaxTimeoutMult * scale,
    )
    this.#stepsPerRound = Math.round((intervals * STEPS_PER_INTERVAL) / ROUNDS)
  }

  #silentRows(): number[] {
    return [...this.#silent.keys()].filter((row) => this.#isSilent(row))
  }

  /** Whether a pinged member has shown no sign of life. A newer incarnation counts as one. */
  #isSilent(row: number): boolean {
    const { members } = this.#context
    const pinged = this.#silent.get(row)
    if (pinged === undefined || !members.isCurrent(row, pinged.instance)) return false
    return isActive(members.state[row]) && members.incarnation.get(row) === pinged.incarnation
  }

  #targetOf(row: number): PingTarget {
    const { members, random } = this.#context
    const round = this.#round
    // A few responders relay for all silent members. To limit their load, each member is pinged
    // indirectly only in every second round.
    const hasRelay = this.#relays.length > 0 && (row + round) % 2 === 0
    const relay = hasRelay ? this.#relays[random.below(this.#relays.length)] : undefined
    return { ...pingTargetOf(members, row), overTcp: round === -1 || round === row % TCP_ROUNDS, relay }
  }
}
