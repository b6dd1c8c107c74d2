/**
 * The options that are numbers: their meaning, their defaults in Serf's three profiles,
 * and their bounds.
 */

/** Timings for a local network, a wide one, and one machine, as in Serf. */
export type Profile = 'lan' | 'wan' | 'local'

/** The options that are numbers. Durations in milliseconds. */
export interface Numbers {
  /** Version of the Serf protocol. Default 5. */
  protocolVersion: number
  /**
   * Time between two probes. Shorter finds failures sooner, for as much more traffic. Default
   * 1,000 ms, `wan` 5,000.
   */
  probeInterval: number
  /**
   * Time for a direct answer, before other members are asked to ping too. Must be below
   * `probeInterval`. Default 500 ms, `wan` 3,000, `local` 200.
   */
  probeTimeout: number
  /** Members that are asked to ping one that does not answer. Default 3, `local` 1. */
  indirectChecks: number
  /**
   * A member in poor health lengthens its probe interval up to this many times. 1 switches
   * that off. Default 8.
   */
  awarenessMaxMultiplier: number
  /**
   * Length of a suspicion: this many probe intervals, times the logarithm of the number of members.
   * Higher forgives longer pauses. Default 4, `wan` 6, `local` 3.
   */
  suspicionMult: number
  /**
   * How many times longer a suspicion lasts while no other member confirms it. 1 switches
   * that off. Default 6.
   */
  suspicionMaxTimeoutMult: number
  /**
   * How often a broadcast is sent, times the logarithm of the number of members. Default
   * 4, `local` 2.
   */
  retransmitMult: number
  /** Time between two rounds of gossip. Default 200 ms, `wan` 500, `local` 100. */
  gossipInterval: number
  /** Members that get a packet in each round. Default 3, `wan` 4. */
  gossipNodes: number
  /**
   * Rounds of gossip a second, beside those of `gossipInterval`, in which new messages are sent at
   * once. 0: none, as in Serf. Default 500.
   */
  extraGossipRounds: number
  /**
   * How long failed members are told that they are dead, so that they can contradict. Default
   * 30,000 ms, `wan` 60,000, `local` 15,000.
   */
  gossipToTheDeadTime: number
  /**
   * Time between two push/pulls in a small cluster. 0 switches them off. Default 30,000 ms, `wan`
   * 60,000, `local` 15,000.
   */
  pushPullInterval: number
  /** Time for a whole exchange over TCP. Default 10,000 ms, `wan` 30,000, `local` 1,000. */
  tcpTimeout: number
  /**
   * Largest packet, including encryption, checksum and label. Packets above the MTU are fragmented.
   * Default 1,400 bytes.
   */
  udpBufferSize: number
  /**
   * Messages of one kind that may wait between the detector and gossip. Beyond it they are dropped
   * and counted. Default 16,384.
   */
  handoffQueueDepth: number
  /**
   * Receive buffer that is asked of the system. The metric `folkmoot.udp.kernel-drops` counts what
   * did not fit (Linux). Default 4,194,304 bytes.
   */
  udpReceiveBuffer: number
  /** Send buffer that is asked of the system. Default 2,097,152 bytes. */
  udpSendBuffer: number
  /**
   * How long a member whose process has ended may take to be back, before it is declared
   * dead. Default 0 ms.
   */
  restartGrace: number
  /**
   * After this time another address may take the name of a dead member. 0: only after the member
   * has left, as in Serf. Default 30,000 ms.
   */
  deadNodeReclaimTime: number
  /**
   * How long it may take until new tags or a leave have been sent to the others. Default 5,000 ms.
   */
  broadcastTimeout: number
  /** How long the member stays after a leave, so that the others learn of it. Default 1,000 ms. */
  leavePropagateDelay: number
  /** An encoded user event. About 30 bytes of it are overhead. Default 512 bytes. */
  userEventSizeLimit: number
  /**
   * Lamport times of user events that are remembered, to deliver none twice. Fewer when the events
   * take more than 12 MiB. Default 512.
   */
  eventBuffer: number
  /**
   * Default timeout of a query: this many gossip intervals, times the logarithm of the number of
   * members. Default 16.
   */
  queryTimeoutMult: number
  /** An encoded query. Default 1,024 bytes. */
  querySizeLimit: number
  /** An encoded answer. Default 1,024 bytes. */
  queryResponseSizeLimit: number
  /** Lamport times of queries that are remembered. Default 512. */
  queryBuffer: number
  /** Above 0 it replaces `maxQueueDepth`. Default 0. */
  minQueueDepth: number
  /**
   * Broadcasts of one kind that may wait; twice the number of members is always allowed. Beyond it
   * those sent most often are dropped and counted. Default 4,096.
   */
  maxQueueDepth: number
  /** Waiting broadcasts of one kind from which on a warning is logged. Default 128. */
  queueDepthWarning: number
  /** Share of each packet that is kept for user events and queries. Default 20 %. */
  userMessageShare: number
  /** Names in the member table. Default 1,048,576. */
  maxMembers: number
  /** How long a leave or join of an unknown member is remembered. Default 300,000 ms. */
  recentIntentTimeout: number
  /** How often members to forget are looked for. Default 15,000 ms. */
  reapInterval: number
  /** How long a failed member is remembered. Default 86,400,000 ms. */
  reconnectTimeout: number
  /** How long a member that left is remembered. Default 86,400,000 ms. */
  tombstoneTimeout: number
  /** How often a failed member is tried. 0: never. Default 30,000 ms. */
  reconnectInterval: number
  /**
   * A member that is back within this time after it failed counts as flapping. Default 60,000 ms.
   */
  flapTimeout: number
  /** How long member events are held back at most, to be one event. 0: not at all. Default 0 ms. */
  coalescePeriod: number
  /** Held member events are delivered when no other came for this long. Default 0 ms. */
  quiescentPeriod: number
  /** As `coalescePeriod`, for user events sent with `{ coalesce: true }`. Default 0 ms. */
  userCoalescePeriod: number
  /** As `quiescentPeriod`, for user events. Default 0 ms. */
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
export const BOUNDS: Record<keyof Numbers, readonly [least: number, most: number]> = {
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
  ['probeTimeout', 'probeInterval', 'no time would be left to ask others'],
  ['gossipInterval', 'broadcastTimeout', 'no news of ours would be out in time'],
]

/** Pairs of which both must be above 0, or neither. With one alone, no event would be held back. */
export const COUPLED_PAIRS: readonly (readonly [keyof Numbers, keyof Numbers])[] = [
  ['coalescePeriod', 'quiescentPeriod'],
  ['userCoalescePeriod', 'userQuiescentPeriod'],
]
