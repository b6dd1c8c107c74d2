/**
 * The options that are numbers: their meaning, their defaults in Serf's three profiles,
 * and their bounds.
 */

/** Timings for a local network, a wide one, and one machine, as in Serf. */
export type Profile = 'lan' | 'wan' | 'local'

/** The options that are numbers. Durations in milliseconds. */
export interface Numbers {
  /**
   * The Serf protocol version.
   * @default 5
   */
  protocolVersion: number
  /**
   * The time between probes. A shorter interval detects unreachable members sooner, with
   * proportionally more traffic.
   * @default 1,000 ms; 5,000 with the `wan` profile
   */
  probeInterval: number
  /**
   * How long to wait for a direct ack before probing indirectly. Must be less than `probeInterval`.
   * @default 500 ms; 3,000 with the `wan` profile; 200 with the `local` profile
   */
  probeTimeout: number
  /**
   * The number of members that relay an indirect probe.
   * @default 3; 1 with the `local` profile
   */
  indirectChecks: number
  /**
   * The maximum factor by which an unhealthy member slows its own probes (Lifeguard). 1 disables
   * this.
   * @default 8
   */
  awarenessMaxMultiplier: number
  /**
   * Scales the suspicion timeout, which is about `suspicionMult × max(1, log10(members)) ×
   * probeInterval`. A higher value tolerates longer pauses.
   * @default 4; 6 with the `wan` profile; 3 with the `local` profile
   */
  suspicionMult: number
  /**
   * Multiplies the suspicion timeout while no other member confirms the suspicion. 1 disables this.
   * @default 6
   */
  suspicionMaxTimeoutMult: number
  /**
   * Scales how often a broadcast is sent, which is about `retransmitMult × log10(members)` times.
   * @default 4; 2 with the `local` profile
   */
  retransmitMult: number
  /**
   * The time between gossip rounds.
   * @default 200 ms; 500 with the `wan` profile; 100 with the `local` profile
   */
  gossipInterval: number
  /**
   * The number of members that receive a packet in each round.
   * @default 3; 4 with the `wan` profile
   */
  gossipNodes: number
  /**
   * The maximum number of additional rounds per second, which send new messages immediately. 0
   * disables them, as in Serf, and also makes a large cluster gossip its joins, tags and leaves.
   * @default 500
   */
  extraGossipRounds: number
  /**
   * How long failed members still receive gossip, so that they can refute their failure.
   * @default 30,000 ms; 60,000 with the `wan` profile; 15,000 with the `local` profile
   */
  gossipToTheDeadTime: number
  /**
   * The time between full state exchanges (push/pulls). It grows in large clusters. 0 disables
   * them.
   * @default 30,000 ms; 60,000 with the `wan` profile; 15,000 with the `local` profile
   */
  pushPullInterval: number
  /**
   * The time limit of a whole TCP exchange.
   * @default 10,000 ms; 30,000 with the `wan` profile; 1,000 with the `local` profile
   */
  tcpTimeout: number
  /**
   * The maximum packet size, including encryption, checksum and label. Packets above the MTU are
   * fragmented. A member that they do not reach gets smaller ones, unless a single message is that
   * large.
   * @default 1,400 bytes
   */
  udpBufferSize: number
  /**
   * The maximum number of messages of one kind queued from the detector to gossip. Excess messages
   * are dropped and counted.
   * @default 16,384
   */
  handoffQueueDepth: number
  /**
   * The socket receive buffer to request. On Linux, `folkmoot.udp.kernel-drops` counts overflows.
   * @default 4,194,304 bytes
   */
  udpReceiveBuffer: number
  /**
   * The socket send buffer to request.
   * @default 2,097,152 bytes
   */
  udpSendBuffer: number
  /**
   * How long a member may take to restart after its process has exited, before it is declared
   * failed.
   * @default 0 ms
   */
  restartGrace: number
  /**
   * The time after which another address may take a failed member's name. With 0, the member must
   * leave first, as in Serf.
   * @default 30,000 ms
   */
  deadNodeReclaimTime: number
  /**
   * The time limit for broadcasting new tags or a leave.
   * @default 5,000 ms
   */
  broadcastTimeout: number
  /**
   * How long a member waits after its leave, so that the leave can propagate.
   * @default 1,000 ms
   */
  leavePropagateDelay: number
  /**
   * The maximum size of an encoded user event, including about 30 bytes of overhead. It must also
   * fit in a packet: about 1,350 bytes with the default `udpBufferSize`.
   * @default 512 bytes
   */
  userEventSizeLimit: number
  /**
   * The number of Lamport times for which user events are kept, to drop duplicates. Fewer are kept
   * above 12 MiB.
   * @default 512
   */
  eventBuffer: number
  /**
   * Scales the default query timeout, which is about `queryTimeoutMult × log10(members) ×
   * gossipInterval`.
   * @default 16
   */
  queryTimeoutMult: number
  /**
   * The maximum size of an encoded query. It must also fit in a packet.
   * @default 1,024 bytes
   */
  querySizeLimit: number
  /**
   * The maximum size of an encoded response. It must also fit in a packet.
   * @default 1,024 bytes
   */
  queryResponseSizeLimit: number
  /**
   * The number of Lamport times for which queries are kept, to drop duplicates.
   * @default 512
   */
  queryBuffer: number
  /**
   * Overrides `maxQueueDepth` if it is above 0.
   * @default 0
   */
  minQueueDepth: number
  /**
   * The maximum number of queued broadcasts of one kind, or twice the number of members if that is
   * more. On overflow, the most often sent ones are dropped and counted.
   * @default 4,096
   */
  maxQueueDepth: number
  /**
   * The number of queued broadcasts of one kind at which a warning is logged.
   * @default 128
   */
  queueDepthWarning: number
  /**
   * The share of each packet that is reserved for user events and queries.
   * @default 20 %
   */
  userMessageShare: number
  /**
   * The maximum size of the member table.
   * @default 1,048,576
   */
  maxMembers: number
  /**
   * How long a join or leave intent of an unknown member is kept.
   * @default 300,000 ms
   */
  recentIntentTimeout: number
  /**
   * The time between checks for members to reap.
   * @default 15,000 ms
   */
  reapInterval: number
  /**
   * How long a failed member stays in the member list.
   * @default 86,400,000 ms
   */
  reconnectTimeout: number
  /**
   * How long a member that left stays in the member list.
   * @default 86,400,000 ms
   */
  tombstoneTimeout: number
  /**
   * The time between attempts to reconnect to a failed member. 0 disables them.
   * @default 30,000 ms
   */
  reconnectInterval: number
  /**
   * A member that rejoins within this time after failing counts as flapping.
   * @default 60,000 ms
   */
  flapTimeout: number
  /**
   * The maximum time for which member events are held, to be batched into one event per type. 0
   * disables coalescing.
   * @default 0 ms
   */
  coalescePeriod: number
  /**
   * Held member events are delivered after this long without a new one.
   * @default 0 ms
   */
  quiescentPeriod: number
  /**
   * Like `coalescePeriod`, for user events sent with `{ coalesce: true }`. Only the newest event of
   * each name is delivered.
   * @default 0 ms
   */
  userCoalescePeriod: number
  /**
   * Like `quiescentPeriod`, for user events.
   * @default 0 ms
   */
  userQuiescentPeriod: number
}

const MEBIBYTE = 2 ** 20
const SECOND = 1_000
const MINUTE = 60 * SECOND
const HOUR = 60 * MINUTE
const DAY = 24 * HOUR

/** memberlist's `DefaultLANConfig` and Serf's `DefaultConfig`. */
export const LAN: Numbers = {
  protocolVersion: 5,
  probeInterval: SECOND,
  probeTimeout: 500,
  indirectChecks: 3,
  awarenessMaxMultiplier: 8,
  suspicionMult: 4,
  suspicionMaxTimeoutMult: 6,
  retransmitMult: 4,
  gossipInterval: 200,
  gossipNodes: 3,
  extraGossipRounds: 500,
  gossipToTheDeadTime: 30 * SECOND,
  pushPullInterval: 30 * SECOND,
  tcpTimeout: 10 * SECOND,
  udpBufferSize: 1_400,
  handoffQueueDepth: 16_384,
  udpReceiveBuffer: 4 * MEBIBYTE,
  udpSendBuffer: 2 * MEBIBYTE,
  restartGrace: 0,
  deadNodeReclaimTime: 30 * SECOND,
  broadcastTimeout: 5 * SECOND,
  leavePropagateDelay: SECOND,
  userEventSizeLimit: 512,
  eventBuffer: 512,
  queryTimeoutMult: 16,
  querySizeLimit: 1_024,
  queryResponseSizeLimit: 1_024,
  queryBuffer: 512,
  minQueueDepth: 0,
  maxQueueDepth: 4_096,
  queueDepthWarning: 128,
  userMessageShare: 20,
  maxMembers: 1_048_576,
  recentIntentTimeout: 5 * MINUTE,
  reapInterval: 15 * SECOND,
  reconnectTimeout: DAY,
  tombstoneTimeout: DAY,
  reconnectInterval: 30 * SECOND,
  flapTimeout: MINUTE,
  coalescePeriod: 0,
  quiescentPeriod: 0,
  userCoalescePeriod: 0,
  userQuiescentPeriod: 0,
}

export const PROFILES: Record<Profile, Numbers> = {
  lan: LAN,
  wan: {
    ...LAN,
    tcpTimeout: 30 * SECOND,
    suspicionMult: 6,
    pushPullInterval: MINUTE,
    probeTimeout: 3 * SECOND,
    probeInterval: 5 * SECOND,
    gossipNodes: 4,
    gossipInterval: 500,
    gossipToTheDeadTime: MINUTE,
  },
  local: {
    ...LAN,
    tcpTimeout: SECOND,
    indirectChecks: 1,
    retransmitMult: 2,
    suspicionMult: 3,
    pushPullInterval: 15 * SECOND,
    probeTimeout: 200,
    gossipInterval: 100,
    gossipToTheDeadTime: 15 * SECOND,
  },
}

/** The least and the greatest value of each number. */
export const BOUNDS: Record<keyof Numbers, readonly [min: number, max: number]> = {
  protocolVersion: [2, 5],
  probeInterval: [10, HOUR],
  probeTimeout: [1, HOUR],
  indirectChecks: [0, 32],
  awarenessMaxMultiplier: [1, 64],
  suspicionMult: [1, 1_000],
  suspicionMaxTimeoutMult: [1, 1_000],
  retransmitMult: [1, 100],
  gossipInterval: [1, HOUR],
  gossipNodes: [1, 64],
  extraGossipRounds: [0, 1_000],
  gossipToTheDeadTime: [0, DAY],
  pushPullInterval: [0, DAY],
  tcpTimeout: [10, HOUR],
  udpBufferSize: [576, 65_507],
  handoffQueueDepth: [16, 1_048_576],
  udpReceiveBuffer: [65_536, 1024 * MEBIBYTE],
  udpSendBuffer: [65_536, 1024 * MEBIBYTE],
  restartGrace: [0, HOUR],
  deadNodeReclaimTime: [0, DAY],
  broadcastTimeout: [1, HOUR],
  leavePropagateDelay: [0, HOUR],
  userEventSizeLimit: [1, 9_216],
  eventBuffer: [1, 65_536],
  queryTimeoutMult: [1, 1_000],
  querySizeLimit: [1, 65_507],
  queryResponseSizeLimit: [1, 65_507],
  queryBuffer: [1, 65_536],
  minQueueDepth: [0, 1_048_576],
  maxQueueDepth: [1, 1_048_576],
  queueDepthWarning: [1, 1_048_576],
  userMessageShare: [0, 80],
  maxMembers: [2, 1_048_576],
  recentIntentTimeout: [SECOND, DAY],
  reapInterval: [10, DAY],
  reconnectTimeout: [0, 365 * DAY],
  tombstoneTimeout: [0, 365 * DAY],
  reconnectInterval: [0, DAY],
  flapTimeout: [0, DAY],
  coalescePeriod: [0, HOUR],
  quiescentPeriod: [0, HOUR],
  userCoalescePeriod: [0, HOUR],
  userQuiescentPeriod: [0, HOUR],
}

/** Pairs of which the first must be below the second, and why. */
export const ORDERED_PAIRS: readonly (readonly [keyof Numbers, keyof Numbers, string])[] = [
  ['probeTimeout', 'probeInterval', 'no time would be left for indirect probes'],
  ['gossipInterval', 'broadcastTimeout', 'every broadcast would time out'],
]

/** Pairs of which both must be above 0, or neither. With one alone, no event would be held back. */
export const COUPLED_PAIRS: readonly (readonly [keyof Numbers, keyof Numbers])[] = [
  ['coalescePeriod', 'quiescentPeriod'],
  ['userCoalescePeriod', 'userQuiescentPeriod'],
]
