/**
 * The names of all metrics of a member, each with one line of help. Counters accept no other
 * names, so every metric has help. Metrics of memberlist and Serf keep their names and meaning.
 * All others begin with `folkmoot.`. `Cluster.stats()` shows the names as the actors write them,
 * some with this prefix and some without it, so an existing name keeps its spelling. New names
 * are written without it.
 */

export const METRIC_HELP = {
  'memberlist.udp.sent': 'Bytes of packets sent.',
  'memberlist.udp.received': 'Bytes of packets received.',
  'memberlist.tcp.accept': 'TCP connections accepted.',
  'memberlist.tcp.connect': 'TCP connections opened for push/pulls.',
  'memberlist.tcp.sent': 'Bytes of messages sent over TCP.',
  'memberlist.probeNode': 'Milliseconds that a probe took, from its ping to its end.',
  'memberlist.gossip': 'Milliseconds that a gossip tick took.',
  'memberlist.pushPullNode': 'Milliseconds that a push/pull started by this member took.',
  'memberlist.degraded.probe': 'Probes begun while the health score of this member was above 0.',
  'memberlist.degraded.timeout': 'Suspicions that ran out with fewer confirmations than expected.',
  'memberlist.health.score': 'Lifeguard health score of this member: 0 is healthy.',
  'memberlist.msg.alive': 'Alive messages that changed the member table.',
  'memberlist.msg.suspect': 'Suspicions that began.',
  'memberlist.msg.dead': 'Members declared dead, and members that left.',
  'memberlist.node.instances': 'Members by the state that memberlist keeps: alive, suspect, dead or left.',
  'memberlist.size.local': 'Bytes of the state that this member sent in its last push/pull.',
  'memberlist.size.remote': 'Bytes of the states received in encrypted push/pulls.',
  'memberlist.queue.broadcasts': 'Membership broadcasts in the queue, sampled every half minute.',
  'memberlist.conflict': 'Alive messages with the name of another member and a different address.',

  'serf.queue.Intent': 'Join and leave intents in the queue, sampled every half minute.',
  'serf.queue.Event': 'User events in the queue, sampled every half minute.',
  'serf.queue.Query': 'Queries in the queue, sampled every half minute.',
  'serf.msgs.received': 'Bytes of a Serf message received.',
  'serf.msgs.sent': 'Bytes of a Serf message sent, counted once per send.',
  'serf.member.join': 'Members that joined.',
  'serf.member.left': 'Members that left.',
  'serf.member.failed': 'Members that failed.',
  'serf.member.update': 'Members that changed their tags or address.',
  'serf.member.flap': 'Members that came back soon after they failed.',
  'serf.events': 'User events delivered.',
  'serf.events.name':
    'User events delivered, by name. Names after the first hundred are counted together as other.',
  'serf.queries': 'Queries delivered.',
  'serf.queries.name':
    'Queries delivered, by name. Names after the first hundred are counted together as other.',
  'serf.query_acks': 'Acks of queries that this member asked.',
  'serf.query_duplicate_acks': 'Acks of queries received more than once, mostly through relays.',
  'serf.query_responses': 'Responses to queries that this member asked.',
  'serf.query_duplicate_responses': 'Responses to queries received more than once, mostly through relays.',
  'serf.snapshot.appendLine': 'Milliseconds that the disk took to append to the snapshot.',
  'serf.snapshot.compact': 'Milliseconds that the disk took to replace the snapshot by a shorter one.',
  'serf.coordinate.rejected': 'Network coordinates and round trips that were refused as invalid.',
  'serf.coordinate.zero-rtt': 'Round trips measured as zero.',
  'serf.coordinate.adjustment-ms':
    'Milliseconds by which an ack moved the network coordinate of this member.',

  'folkmoot.drop': 'Messages dropped, by reason.',
  'folkmoot.warnings.withheld': 'Log warnings left out because they repeat.',

  'folkmoot.members': 'Members known, in any status.',
  'folkmoot.members.by_status': 'Members by status: alive, leaving, left or failed.',
  'folkmoot.failed': 'Members with the status failed.',
  'folkmoot.left': 'Members with the status left.',
  'folkmoot.listed': 'Members on the node list of memberlist, with those that died or left recently.',
  'folkmoot.active': 'Members that are alive or suspect, with this member.',
  'folkmoot.rows': 'Rows of the member table, used and free.',
  'folkmoot.member.reaped': 'Members removed from the member table.',
  'folkmoot.suspicions': 'Suspicions that are running.',
  'folkmoot.refuted':
    'Suspicions of this member that it refuted. For other members: folkmoot.accusations.refuted.',
  'folkmoot.accusations.made': 'Suspect messages by the member that sent them first.',
  'folkmoot.accusations.refuted': 'Suspect messages that proved wrong, by the member that sent them first.',
  'folkmoot.accusations-unknown': 'Suspicions of members that are not known yet.',
  'folkmoot.deaths.early':
    'Members declared dead before their suspicion had timed out, since their processes had ended.',
  'folkmoot.deaths.disproved':
    'Reports of a death that were not believed, since the member answered a check.',
  'folkmoot.appeals': 'Pings to suspects that are about to be declared dead.',
  'folkmoot.appeals-answered': 'Suspects about to be declared dead that answered such a ping.',
  'folkmoot.appeals-skipped': 'Pings to suspects left out because too many were about to be declared dead.',
  'folkmoot.told-accused': 'Suspect messages sent directly to the suspected member.',
  'folkmoot.told-restarted': 'Restarted members told directly that a higher incarnation of them is known.',
  'folkmoot.told-accuser': 'Members told directly that the member they suspect is alive.',
  'folkmoot.verified': 'Members asked over TCP whether they are at the address that a message names.',
  'folkmoot.verifications': 'Members being asked over TCP whether they are at an address.',
  'folkmoot.revivals': 'Dead members asked over TCP whether they are back.',
  'folkmoot.stale-address': 'Alive messages with an address that the member no longer has.',
  'folkmoot.left-by-rumour': 'Members that a push/pull listed as left and that kept their status.',
  'folkmoot.leaving.asked': 'Members asked again whether they are leaving.',
  'folkmoot.prune.kept': 'Members that were to be pruned and stayed because they are alive.',
  'folkmoot.address-changed': 'Times that this member found a new address of its own.',

  'folkmoot.connection': 'Whether this member is in a cluster: 0 isolated, 1 joining, 2 joined.',
  'folkmoot.joins': 'Joins that are running.',
  'folkmoot.rejoin.tries': 'Attempts to join remembered seeds again.',
  'folkmoot.rejoin.reached': 'Attempts to join remembered seeds again that reached a member.',
  'folkmoot.reconnect.attempts': 'Attempts to reach a failed member again.',
  'folkmoot.reconnect.reached': 'Failed members that were reached again.',
  'folkmoot.streams': 'TCP connections that are open.',
  'folkmoot.watched':
    'Members whose processes hold a TCP connection to this one, so that it notices their end.',
  'folkmoot.streams.over': 'Finished TCP connections closed early to make room for new ones.',
  'folkmoot.keys': 'Encryption keys in use.',
  'folkmoot.keys.install': 'Encryption keys installed by a query.',
  'folkmoot.keys.use': 'Times that a query changed the primary encryption key.',
  'folkmoot.keys.remove': 'Encryption keys removed by a query.',

  'folkmoot.member_time': 'Lamport time of join and leave intents.',
  'folkmoot.event_time': 'Lamport time of user events.',
  'folkmoot.query_time': 'Lamport time of queries.',
  'folkmoot.membership_queue': 'Alive, suspect and dead messages that wait to be broadcast.',
  'folkmoot.intent_queue': 'Join and leave intents that wait to be broadcast.',
  'folkmoot.event_queue': 'User events that wait to be broadcast.',
  'folkmoot.query_queue': 'Queries that wait to be broadcast.',
  'folkmoot.queue.membership.age': 'Milliseconds that the oldest membership broadcast has waited.',
  'folkmoot.queue.intents.age': 'Milliseconds that the oldest join or leave intent has waited.',
  'folkmoot.queue.events.age': 'Milliseconds that the oldest user event has waited.',
  'folkmoot.queue.queries.age': 'Milliseconds that the oldest query has waited.',
  'folkmoot.queue.membership.dropped': 'Membership broadcasts dropped because their queue was full.',
  'folkmoot.queue.intents.dropped': 'Join and leave intents dropped because their queue was full.',
  'folkmoot.queue.events.dropped': 'User events dropped because their queue was full.',
  'folkmoot.queue.queries.dropped': 'Queries dropped because their queue was full.',
  'folkmoot.relayed': 'Responses of other members passed on.',
  'folkmoot.events.held': 'User events that wait for an earlier one of the same member.',
  'folkmoot.events.waiting': 'User events of this member that wait for room to be sent.',
  'folkmoot.events.missed': 'User events that gossip did not bring, and that this member requested.',
  'folkmoot.events.asked': 'Questions to other members for missing user events.',
  'folkmoot.events.repaired': 'User events sent again to members that had missed them.',
  'folkmoot.events.lost': 'User events that this member missed and cannot have any more.',

  'folkmoot.query.filtered': 'Queries whose filters leave this member out.',
  'folkmoot.query.sent-again': 'Members to which a query was sent again because they were silent.',
  'folkmoot.query.answered': 'Queries that the application answered.',
  'folkmoot.open_queries': 'Queries of this member that wait for responses.',
  'folkmoot.unanswered_queries': 'Queries of other members that can still be answered.',

  'folkmoot.facts': 'Events received from the gossip actor.',
  'folkmoot.untaken': 'Deliveries that the application has not confirmed yet.',
  'folkmoot.waiting': 'Events that wait because the application is slow.',
  'folkmoot.coalesce.members': 'Members with events held back to be coalesced.',
  'folkmoot.coalesce.events': 'User events held back to be coalesced.',
  'folkmoot.coalesce.merged': 'User events replaced by a later one of the same name.',

  'folkmoot.snapshot.failed': 'Writes of the snapshot that the disk refused.',
  'folkmoot.snapshot.overrun': 'Times that the disk was too slow and the snapshot was written anew.',
  'folkmoot.snapshot.damaged-lines': 'Lines of the snapshot that could not be read.',
  'folkmoot.snapshot.not-awaited': 'Events delivered before the disk had confirmed their Lamport time.',

  'folkmoot.probe.started': 'Probes begun.',
  'folkmoot.probe.acked-direct': 'Probes acked by the member itself.',
  'folkmoot.probe.acked-relayed': 'Probes acked through another member.',
  'folkmoot.probe.acked-stream': 'Probes acked only over TCP.',
  'folkmoot.probe.failed': 'Probes without an ack.',
  'folkmoot.probe.unsent': 'Pings that the operating system refused to send.',
  'folkmoot.probe.abandoned': 'Probes that ended without a result.',
  'folkmoot.check.started':
    'Members checked at once: a connection of theirs had ended, or somebody suspected them.',
  'folkmoot.check.alive': 'Such checks with a sign of life.',
  'folkmoot.check.refused': 'Such checks without an ack, after the port had refused a connection.',
  'folkmoot.check.silent': 'Such checks without any answer.',
  'folkmoot.ack.stray': 'Acks with an unknown sequence number, most of them late.',
  'folkmoot.ack.unexpected-source': 'Acks from an address that was not pinged.',
  'folkmoot.nack.stray': 'Nacks with an unknown sequence number.',
  'folkmoot.relay.asked': 'Indirect pings requested by other members.',
  'folkmoot.relay.acked': 'Acks of indirect pings passed on.',
  'folkmoot.relay.nacked': 'Nacks sent for indirect pings without an ack.',
  'folkmoot.relay.abandoned': 'Indirect pings given up because this process had stood still.',
  'folkmoot.relay.pending': 'Indirect pings that wait for their ack.',
  'folkmoot.ring.peers': 'Members that can be probed.',
  'folkmoot.ring.size': 'Length of the probe list, with members that went during this round.',
  'folkmoot.ping.pending': 'Pings of the application that wait for their ack.',
  'folkmoot.farewell.sent': 'Members told directly that this member leaves.',
  'folkmoot.farewell.acked': 'Members that acked the message that this member leaves.',
  'folkmoot.tags-notice.sent': 'Members told directly that this member drains.',
  'folkmoot.tags-notice.acked': 'Members that acked the message that this member drains.',
  'folkmoot.paths.known': 'Members that have been probed.',
  'folkmoot.paths.impaired': 'Members whose last probe was acked only through another member or over TCP.',
  'folkmoot.paths.one-way': 'Members whose packets arrive and that do not ack pings.',
  'folkmoot.paths.without-tcp':
    'Members that are alive, though states could not be exchanged with them over TCP.',
  'folkmoot.paths.small-mtu':
    'Members that packets of full length did not reach lately, though shorter ones did.',
  'folkmoot.coordinates': 'Members whose network coordinate is known.',
  'folkmoot.coordinate_resets': 'Times that the network coordinate of this member was reset.',
  'folkmoot.udp.kernel-drops': 'Packets that the system dropped because the receive buffer was full.',
  'folkmoot.transport.fault': 'Errors of a custom transport.',

  'folkmoot.host.stalls': 'Times that the main thread of the application hung.',
  'folkmoot.host.stalled-ms': 'Milliseconds that the main thread of the application hung.',
  'folkmoot.host.is-stalled': '1 while the main thread of the application hangs, else 0.',
  'folkmoot.detector.paused': 'Times that the whole process stood still, as the detector noticed.',
  'folkmoot.gossip.fan-outs': 'Packets of gossip that this member has sent to all others at once.',
  'folkmoot.gossip.paused': 'Times that the whole process stood still, as the gossip actor noticed.',
  'folkmoot.loop.lag-ms': 'Milliseconds that a timer of the actor was late.',
  'folkmoot.loop.lag.p50': 'Median delay of timers in the last one to two minutes, in milliseconds.',
  'folkmoot.loop.lag.p99': '99th percentile of the delay of timers in the last one to two minutes, in ms.',
  'folkmoot.loop.lag.max': 'Longest delay of a timer in the last one to two minutes, in milliseconds.',
  'folkmoot.turn.ms': 'Milliseconds that the actor took to handle one message or timer.',
  'folkmoot.turn.slow': 'Messages and timers that took the actor 50 ms or more.',
  'folkmoot.mailbox.detector': 'Messages from the detector that wait in the mailbox of this actor.',
  'folkmoot.mailbox.gossip': 'Messages from the gossip actor that wait in the mailbox of this actor.',
  'folkmoot.mailbox.dispatch': 'Messages from the dispatch actor that wait in the mailbox of this actor.',
  'folkmoot.mailbox.neighbours': 'Messages from the other actors that wait in the mailbox of this actor.',
} as const

type PublicName = keyof typeof METRIC_HELP
type Unprefixed<Name> = Name extends `folkmoot.${infer Rest}` ? Rest : never

/** A metric without labels, as actors name it. */
export type BareMetricName = PublicName | Unprefixed<PublicName>

/**
 * A metric as actors name it. Labels follow in braces: `serf.events.name{name=deploy}`. `drop.` is
 * followed by the reason.
 */
export type MetricName = BareMetricName | `${BareMetricName}{${string}}` | `drop.${string}`

export type Gauges = { [Name in MetricName]?: number }

/** The help of a metric, by its public name. */
export function helpOf(name: string): string {
  const help: Readonly<Record<string, string>> = METRIC_HELP
  return Object.hasOwn(help, name) ? help[name] : ''
}
