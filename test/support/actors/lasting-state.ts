/**
 * The state of the actors that rightly stays at rest: see `leftovers.ts`. Each key is a reason. A name is
 * `Class.field`, or a class with all its fields.
 */
const BY_REASON: Record<string, string[]> = {
  'The parts of an actor, which are checked themselves': [
    'Detector.#timed',
    'Dispatch.#timed',
    'Facades.#all',
    'Gossip.#timed',
    'InternalQueries.#handlers',
    'MemberFiles.#timed',
    'UserEvents.#timed',
  ],
  'Numbers that only grow: IDs, versions, times and totals': [
    'BroadcastQueue.#numbers',
    'BroadcastQueue.dropped',
    'CompletedPings.#newest',
    'Counters',
    'Delivery.#order',
    'Delivery.#sent',
    'DnsLookups.#lastId',
    'EventCopies.#ticks',
    'EventRepair.#lastPoll',
    'FileRequests.#last',
    'GossipTicker.#tickAt',
    'Histogram',
    'JoinPings.#lastId',
    'LamportClock',
    'LocalKeyring.#number',
    'MainThreadWatchdog.#changedAt',
    'MemberView.#changes',
    'MirrorUpdates.#sent',
    'Outbox.lastEvent',
    'OutgoingQueries.#lastId',
    'Prober.#packetsRead',
    'Prober.#tickAt',
    'Snapshot.#lines',
    'Snapshot.#size',
    'TcpStreams.#dialled',
  ],
  'Rate limits, and counts of attempts that the next occasion resets': [
    'Admission.#newNames',
    'AntiEntropy.#catchUpTimes',
    'AntiEntropy.#extras',
    'AntiEntropy.#retriesLeft',
    'Backoff',
    'CappedNames',
    'FramingWarnings.#named',
    'LimitedLog',
    'MassFailure.#roundsWithoutFailure',
    'OwnProcess.#unexplainedStates',
    'Throttle',
    'TokenBucket',
  ],
  'What a member knows about each member, process or address': [
    'AntiEntropy.#failures',
    'Checks.#accepting',
    'Checks.#portTests',
    'Checks.#refusing',
    'DirectEvents.#receivers',
    'EventOrder.latest',
    'LinkAdmission',
    'LinkRelay.#processes',
    'MemberTable',
    'MemberView.#liveRows',
    'PackedMembers',
    'PathMtu.#paths',
    'PathStats',
    'PeerCoordinates',
    'ProbeList',
    'Rejoin.#dynamicSeeds',
    'Rejoin.#remembered',
    'Rejoin.#seeds',
    'RepairRoutes.#peers',
    'RingNeighbors',
    'SendWindow.#receivers',
    'SequenceTable.#byProcess',
    'SequenceTable.all',
    'SnapshotContent',
  ],
  'The idle connections by which members watch each other': [
    'WatchedStreams.#members',
    'WatchedStreams.#streams',
    'WatchedStreams.unchecked',
    'Watchers.watched',
  ],
  'Bounded records of the past, which only newer entries replace': [
    'BroadcastQueue.#newest',
    'EventCopies.#all',
    'EventCopies.#byTime',
    'EventOrder.#skipped',
    'EventWindow',
    'History',
    'LeftAddresses.#addresses',
    'NameConflicts.#contests',
    'NameConflicts.#moves',
    'NameConflicts.#silences',
    'Piggyback',
    'Queries.#open',
    'RestartHints',
    'RestartInquiries.#kept',
    'Restarts.#early',
    'SeenEvents',
    'SeenQueries',
    'SendHistory',
    'Successors.#recent',
  ],
  'The pings of joins and of the latest notice, which are bounded and have no timeout, so that a late ack still counts':
    ['GossipPings.#pending', 'JoinPings.#pending', 'PeerNotice.#receivers', 'PeerNotice.#seqNos'],
  'Memory and results that are kept for reuse': [
    'BroadcastQueue.#bytesSinceCompact',
    'BroadcastQueue.#inTurnAtTick',
    'ByteArena',
    'Messages.#ends',
    'Messages.#starts',
    'Messages.#times',
    'SendTimes.#plans',
  ],
}

export const LASTING_STATE: ReadonlySet<string> = new Set(Object.values(BY_REASON).flat())

/** Each of these tables may keep as many entries as its owners have where these are listed. */
export const OWNERS_OF_ENTRIES: Readonly<Record<string, readonly string[] | undefined>> = {
  'Pings.#pending': ['GossipPings.#pending', 'PeerNotice.#seqNos', 'DeadlineQueue.#running'],
}

/** These take long to expire. The fixtures wait for that, but it would slow a campaign down. */
export const SLOW_TO_EXPIRE: ReadonlySet<string> = new Set([
  'Corrections.#early',
  'DeadlineHeap',
  'LocalVerdicts.#failedAt',
  'RecentIntents.#byName',
  // A member pings those that it has declared failed by itself for 600 probe intervals.
  'RollCallPings.#ackDeadlines',
])

/** Only peers, the other actors or the application empty these. Scenarios have them, and fixtures do not. */
export const EMPTIED_BY_OTHERS: ReadonlySet<string> = new Set([
  'BroadcastQueue',
  'CompletedPings.#pings',
  'CompletedPings.#readers',
  'LinkRelay.#links',
  'OutgoingQueries.#starting',
  'Receivers.#last',
  'StuckLeaves.#before',
])
