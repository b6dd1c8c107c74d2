/**
 * The address that this node advertises, if it was configured by name or chosen automatically.
 *
 * While no peer knows this node, the address is looked up again at every automatic join, and a new
 * one takes effect immediately. The first peer is given the source address of the route to it. In a
 * cluster, the address stays until this host loses it, for example after a DHCP change or when a
 * laptop moves to another network.
 *
 * memberlist accepts a new address only from a member that has left; anything else is a name
 * conflict. Since Folkmoot members cannot be told from Serf agents, this node first ends its entry
 * at the old address with a dead message in its own name. Each message is sent directly to all
 * peers, three times, because a peer that misses the death would see a conflict:
 *
 *     returning   alive, old address      only if peers may have declared this node dead, in
 *                                         which case they would ignore the next message
 *     ending      dead, in its own name   suspicions are not refuted, since that would undo it
 *     arriving    alive, new address
 */

import type { SnapshotMember } from '../../mail/commands.ts'
import { STATUS } from '../../mail/event-records.ts'
import type { AddressChange } from '../../mail/mail.ts'
import { isAddressFixed } from '../../options/addresses.ts'
import { toLatin } from '../../util/bytes.ts'
import { formatAddress, formatIp, parseIp } from '../../wire/address.ts'
import { MESSAGE } from '../../wire/message-types.ts'
import { writeAlive, writeSuspect } from '../../wire/messages/claim.ts'
import { Writer } from '../../wire/msgpack/writer.ts'
import { isLoopback } from '../../wire/networks.ts'
import type { GossipContext } from '../context.ts'
import type { GossipEnvironment } from '../environment.ts'
import type { Announcer } from '../membership/announcer.ts'
import type { Membership } from '../membership/membership.ts'
import type { NameConflicts } from '../membership/name-conflicts.ts'
import { NODE_STATE, suspicionMin } from '../table/protocol-rules.ts'
import { type RememberedMember, rememberedMembers } from '../table/remembered.ts'
import type { EncryptionKeys } from './encryption-keys.ts'

/** `apart`: the old address is gone, and no member can be reached. */
type MoveStep = 'settled' | 'apart' | 'returning' | 'ending' | 'arriving'

const STEP_MS = 1_000
const SENDS_PER_STEP = 3
const SEND_INTERVAL_MS = 250
/** Peers that are notified directly. The others are reached by gossip, which takes longer. */
const MAX_DIRECT_PEERS = 1_024
const GOSSIP_STEP_MS = 4_000
/**
 * After this long without an address, peers may have declared this node dead: it is memberlist's
 * shortest suspicion timeout.
 */
const MAYBE_DEAD_AFTER_MS = 3_000
/** The minimum assumed time until every peer has declared an unreachable member dead. */
const MIN_SUSPICION_MS = 30_000
/**
 * An address that was chosen for one peer is kept this long, so that its exchange can begin.
 */
const PEER_ADDRESS_HOLD_MS = 1_000

export class AdvertisedAddress {
  readonly #context: GossipContext
  readonly #environment: GossipEnvironment
  readonly #membership: Membership
  readonly #conflicts: NameConflicts
  readonly #announcer: Announcer
  readonly #keys: EncryptionKeys
  readonly #isFixed: boolean
  readonly #writer = new Writer()
  #isLookingUp = false
  /** Until then a peer may have this node at its address. */
  #knownUntil = Number.NEGATIVE_INFINITY
  /** Until then, the address chosen for the last peer is kept. */
  #heldUntil = Number.NEGATIVE_INFINITY
  #step: MoveStep = 'settled'
  #stepEndsAt = Number.POSITIVE_INFINITY
  #next: AddressChange | undefined
  #message: Uint8Array = new Uint8Array(0)
  #sendsLeft = 0
  #sendAt = Number.POSITIVE_INFINITY

  constructor(
    context: GossipContext,
    environment: GossipEnvironment,
    membership: Membership,
    conflicts: NameConflicts,
    announcer: Announcer,
    keys: EncryptionKeys,
  ) {
    this.#context = context
    this.#environment = environment
    this.#membership = membership
    this.#conflicts = conflicts
    this.#announcer = announcer
    this.#keys = keys
    this.#isFixed = isAddressFixed(context.settings)
  }

  get wakeAt(): number {
    return Math.min(this.#sendAt, this.#stepEndsAt)
  }

  /** Looks up the current address. A node that is alone calls this before it tries to join. */
  lookUp(): void {
    if (this.#isFixed || this.#isLookingUp || this.#isInactive) return
    if (this.#environment.advertise === undefined) return
    this.#isLookingUp = true
    this.#environment.advertise(this.#context.self.ip)
  }

  /**
   * The result of `lookUp`; empty without one. An address that was configured by name is used even
   * if peers may remember the old one.
   */
  onFound(ip: string): void {
    const { settings, members, clock, self } = this.#context
    this.#isLookingUp = false
    // Loopback stands in while the network is down. When it returns, peers would list this node there.
    if (isLoopback(ip) && !isLoopback(self.ip) && this.#knowsOtherHost()) return
    const isNamed = settings.advertiseIp !== '' && settings.advertiseIp !== 'auto'
    if (isNamed && members.aliveCount <= 1) this.#knownUntil = clock.now
    this.change({ ip, goneFor: undefined, boundIps: self.identity.boundIps ?? [] })
  }

  /**
   * A stream connects this node to a peer, which will see its address. While no member knows this
   * node, the peer is given an address that it can reach: a host may have networks without members,
   * and a peer may have only one IP family.
   */
  onStream(peer: string, streams: { readonly isStateInFlight: boolean }): void {
    const { self, clock, log } = this.#context
    if (peer === '' || isLoopback(peer)) return
    this.#noteKnown()
    if (clock.now < Math.max(this.#knownUntil, this.#heldUntil) || this.#isInactive) return
    // A slow peer will still read the old address, and ignore all updates from another one.
    if (streams.isStateInFlight) return
    const { ip: before, otherIp, boundIps = [] } = self.identity
    const isOtherFamily = otherIp !== undefined && isSameFamily(peer, otherIp)
    const ip = this.#environment.addressFor?.(peer) ?? (isOtherFamily ? otherIp : before)
    this.#heldUntil = clock.now + PEER_ADDRESS_HOLD_MS
    if (ip === before) return
    log('info', `advertising ${ip} instead of ${before}: the address for packets from ${peer}`)
    const isSecond = !isSameFamily(ip, before) && !isLoopback(before)
    const other = isSecond ? before : otherIp
    this.#take({ ip, otherIp: other, goneFor: undefined, boundIps })
  }

  /**
   * This host has a new address, or its old one again. May be called repeatedly until the address
   * is used. If this node is alone and may reach others now, returns the members to join.
   */
  change(change: AddressChange): readonly RememberedMember[] | undefined {
    const { self, outbox, members, clock } = this.#context
    if (this.#isInactive || parseIp(change.ip) === undefined) return undefined
    if (change.bindIp !== undefined) {
      self.identity = { ...self.identity, bindIp: change.bindIp }
      outbox.toDetector({ type: 'self', self: self.identity })
    }
    const { boundIps = [] } = self.identity
    // Only the other addresses may have changed.
    if (change.ip === self.ip) self.identity = { ...self.identity, boundIps: change.boundIps }
    this.#noteKnown()
    if (this.#step !== 'settled' && this.#step !== 'arriving') {
      if (change.goneFor !== undefined) this.#next = change
      return undefined
    }
    if (change.ip === self.ip) {
      const isBack = change.boundIps.includes(self.ip) && !boundIps.includes(self.ip)
      return isBack ? this.#membersToJoin() : undefined
    }
    const isForgotten = (change.goneFor ?? 0) > this.#forgottenAfter
    if (clock.now >= this.#knownUntil || isForgotten) {
      this.#replace(change)
      return this.#membersToJoin()
    }
    if (change.goneFor === undefined) return undefined
    this.#next = change
    // Peers send acks to the address in the ping, so the detector needs the new one now.
    outbox.toDetector({ type: 'self', self: { ...self.identity, ip: change.ip } })
    if (members.aliveCount > 1) this.#enter(change.goneFor < MAYBE_DEAD_AFTER_MS ? 'ending' : 'returning')
    else this.#enter('apart')
    return this.#membersToJoin()
  }

  wake(): void {
    const { members, clock } = this.#context
    this.#noteKnown()
    if (this.#isInactive) {
      this.#step = 'settled'
      this.#stepEndsAt = Number.POSITIVE_INFINITY
      this.#sendAt = Number.POSITIVE_INFINITY
      return
    }
    if (this.#step === 'apart' && members.aliveCount > 1) this.#enter('returning')
    if (clock.now >= this.#sendAt) this.#send()
    if (clock.now >= this.#stepEndsAt) this.#advance()
  }

  /** The address does not change before this node has started, or after it has left. */
  get #isInactive(): boolean {
    const { self } = this.#context
    return self.row < 0 || self.phase === 'left'
  }

  #advance(): void {
    if (this.#step === 'returning') return this.#enter('ending')
    if (this.#next !== undefined) return this.#replace(this.#next)
    this.#step = 'settled'
    this.#stepEndsAt = Number.POSITIVE_INFINITY
  }

  /** Live members know this node, and reap it some time after it becomes unreachable. */
  #noteKnown(): void {
    const { members, clock } = this.#context
    if (members.aliveCount > 1) this.#knownUntil = clock.now + this.#forgottenAfter
  }

  /** Whether a member of another host is listed, which may be running even if it has failed. */
  #knowsOtherHost(): boolean {
    const { members, self } = this.#context
    for (let row = 0; row < members.rowCount; row++) {
      if (!members.isUsed(row) || members.status[row] === STATUS.left) continue
      const ip = formatIp(members.address(row))
      if (ip !== self.ip && !isLoopback(ip)) return true
    }
    return false
  }

  /** The longest time for which peers remember a member that they cannot reach. */
  get #forgottenAfter(): number {
    const { settings, members } = this.#context
    const { suspicionMult, suspicionMaxTimeoutMult, probeInterval, gossipToTheDeadTime } = settings
    const suspicion = suspicionMaxTimeoutMult * suspicionMin(suspicionMult, members.nodeCount, probeInterval)
    return Math.max(MIN_SUSPICION_MS, suspicion) + gossipToTheDeadTime + members.nodeCount * probeInterval
  }

  #enter(step: MoveStep): void {
    const { members, self, clock } = this.#context
    this.#step = step
    if (step === 'apart') {
      this.#stepEndsAt = this.#knownUntil
      return
    }
    this.#stepEndsAt = clock.now + (members.nodeCount > MAX_DIRECT_PEERS ? GOSSIP_STEP_MS : STEP_MS)
    this.#writer.reset()
    if (step === 'ending') {
      const incarnation = members.incarnation.get(self.row)
      const { name } = self
      this.#membership.refutation.hold()
      this.#announcer.broadcastDown(MESSAGE.dead, self.row, incarnation, name)
      writeSuspect(this.#writer, MESSAGE.dead, { incarnation, name, from: name })
    } else {
      this.#membership.own.update(members.meta(self.row).slice())
      writeAlive(this.#writer, members.fields(self.row))
    }
    this.#message = this.#writer.copy()
    this.#sendsLeft = SENDS_PER_STEP
    this.#send()
  }

  #replace(change: AddressChange): void {
    const { log, self } = this.#context
    log('warn', `the local address has changed from ${self.ip} to ${change.ip}`)
    this.#take(change)
  }

  #take({ ip, boundIps, otherIp }: AddressChange): void {
    const { self, members, counters, outbox } = this.#context
    const address = parseIp(ip)
    if (address === undefined) return
    const { row } = self
    counters.add('folkmoot.address-changed')
    this.#next = undefined
    this.#conflicts.rememberAddress(row)
    this.#membership.own.moveTo(address)
    const suspected = this.#membership.refutation.release()
    members.setIncarnation(row, Math.max(members.incarnation.get(row), suspected))
    self.identity = { ...self.identity, ip, boundIps, otherIp }
    this.#keys.warnIfPublic()
    outbox.toDetector({ type: 'self', self: self.identity })
    this.#environment.addressTaken?.(ip)
    this.#enter('arriving')
  }

  /**
   * Sends the message of the step to all peers, dead ones included: without a valid address, this
   * node has received no acks.
   */
  #send(): void {
    const { members, self, outbox, clock } = this.#context
    this.#sendsLeft -= 1
    this.#sendAt = this.#sendsLeft > 0 ? clock.now + SEND_INTERVAL_MS : Number.POSITIVE_INFINITY
    let notified = 0
    for (let row = 0; row < members.rowCount && notified < MAX_DIRECT_PEERS; row++) {
      const isPeer = members.isUsed(row) && row !== self.row && members.state[row] <= NODE_STATE.dead
      if (!isPeer) continue
      notified += 1
      outbox.addPlainPacket(formatIp(members.address(row)), members.port[row], this.#message)
    }
    outbox.sendPackets()
  }

  /** All other members if none is alive in this node's view: they may all be running. */
  #membersToJoin(): readonly RememberedMember[] | undefined {
    const { members, self } = this.#context
    if (members.aliveCount > 1) return undefined
    const others: SnapshotMember[] = []
    for (let row = 0; row < members.rowCount && others.length < MAX_DIRECT_PEERS; row++) {
      if (!members.isUsed(row) || row === self.row || members.state[row] === NODE_STATE.left) continue
      const address = formatAddress(formatIp(members.address(row)), members.port[row])
      others.push({ name: toLatin(members.name(row)), address, status: 'failed' })
    }
    return rememberedMembers(others, self.identity)
  }
}

function isSameFamily(one: string, other: string): boolean {
  return one.includes(':') === other.includes(':')
}
