/** The mechanisms that limit the load of a large cluster in bursts, and on saturated cores. */
import type { Mechanism } from '../mechanism.ts'
import { skip, swap } from '../switches.ts'

const REUNION = {
  scene: { incident: 'reunion', members: 144, before: 'halves-part', cores: 1 },
  figure: 'datagrams',
  measures: 'datagrams when the halves of 144 members heal on one core',
  seeds: 1,
} as const
const REUNION_DIALS = {
  scene: { incident: 'reunion', members: 72, before: 'halves-part', cores: 0.3 },
  figure: 'connections',
  measures: 'connections when the halves of 72 members heal on 0.3 cores',
  seeds: 1,
} as const

export const STRESS: readonly Mechanism[] = [
  {
    name: 'stress/late-forwarding',
    does: 'a late member forwards news only at its ticks',
    edits: [
      swap('gossip/gossip-tick.ts', 'this.#context.stress.isHigh', 'this.#context.stress.hasManySuspects'),
    ],
    scene: { incident: 'join-burst', members: 1, cores: 0.15 },
    figure: 'datagrams',
    measures: 'datagrams when 80 members join at once on 0.15 cores',
    seeds: 1,
  },
  {
    name: 'stress/late-acks',
    does: 'a late ack counts like a late timer',
    edits: [swap('detector/probe/prober.ts', 'isLargeCluster(probeList.peers + 1)', 'false')],
    scene: { incident: 'rising-load', members: 40 },
    figure: 'count',
    measures: 'failed probes of the only punctual member among 40',
    seeds: 1,
  },
  {
    name: 'stress/continued-checks',
    does: 'checks continue after a pause',
    edits: [swap('detector/probe/checks.ts', 'check.isRefused', 'true', ') this.#restart(check)')],
    scene: { incident: 'crash-in-thrashing', members: 8 },
    figure: 'connections',
    measures: 'connections after a crash among 8 members that run only every few seconds',
    seeds: 3,
  },
  {
    name: 'stress/bulk-arrivals',
    does: 'the arrivals of a burst wait for ticks',
    edits: [swap('gossip/broadcast/broadcasts.ts', 'this.#stress.isBurst', 'false', " ? 'bulk'")],
    scene: { incident: 'join-burst', members: 1, cores: 0.15 },
    figure: 'datagrams',
    measures: 'datagrams when 80 members join at once on 0.15 cores',
    seeds: 1,
  },
  {
    name: 'stress/quiet-newcomer',
    does: 'a newcomer does not gossip its first state',
    edits: [swap('gossip/push-pull/state-merger.ts', 'isLargeCluster(claims.length + 1)', 'false')],
    scene: { incident: 'join-stream', members: 1 },
    figure: 'kB',
    measures: 'bytes when 80 members join at 15 a second',
    seeds: 1,
  },
  {
    name: 'stress/deferred-suspicions',
    does: 'many suspicions wait for ticks',
    edits: [swap('gossip/gossip-tick.ts', 'this.#context.stress.isHigh', 'this.#context.stress.isLate')],
    scene: { incident: 'halves-part', members: 144 },
    figure: 'datagrams',
    measures: 'datagrams when 144 members lose their other half',
    seeds: 1,
  },
  {
    name: 'stress/shared-checks',
    does: "members rely on the accuser's final check",
    edits: [
      swap('gossip/failure/suspects.ts', '!sharesChecks(members.aliveCount)', 'true'),
      swap('gossip/failure/dead-message.ts', 'facts.isSuspicionEstablished', 'false'),
    ],
    scene: { incident: 'halves-part', members: 40 },
    figure: 'datagrams',
    measures: 'datagrams when 40 members lose their other half',
    seeds: 1,
  },
  {
    name: 'stress/hearsay',
    does: 'a dead entry in a state starts only a local suspicion',
    edits: [
      swap(
        'gossip/membership/membership.ts',
        "this.#suspect(row, claim.incarnation, own, 'stop')",
        'this.#suspect(row, claim.incarnation, own)',
      ),
    ],
    ...REUNION_DIALS,
  },
  {
    name: 'stress/unchecked-hearsay',
    does: 'watchers do not check such a suspect',
    edits: [swap('gossip/failure/suspects.ts', 'this.#membership.suspicions.isHearsay(row)', 'false')],
    ...REUNION_DIALS,
  },
  {
    name: 'stress/shared-corrections',
    does: 'only a few members correct an outdated message',
    edits: [skip('util/stress.ts', 'get sharesCorrections(): boolean {', 'false')],
    ...REUNION,
  },
  {
    name: 'stress/no-lone-requests',
    does: 'a member under stress does not ask about lone suspicions',
    edits: [skip('util/stress.ts', 'get skipsLoneRequests(): boolean {', 'false')],
    ...REUNION,
  },
  {
    name: 'stress/checked-verdicts',
    does: 'the dead messages of Serf agents and of returned members are checked',
    edits: [
      swap('gossip/failure/suspects.ts', 'hasLinks(members, source)', 'true'),
      swap('gossip/failure/suspects.ts', '!successors.has(source)', 'true'),
    ],
    scene: {
      incident: 'heal-in-doubt',
      members: 72,
      before: 'halves-part-briefly',
      cores: 0.2,
      hasAgents: true,
    },
    figure: 'count',
    measures:
      'failures that are reported after 72 members on 0.2 cores have healed from 10 s apart, beside Serf agents',
    seeds: 1,
  },
  {
    name: 'stress/distrust',
    does: 'a late member trusts no accuser while refutations are slow',
    edits: [swap('gossip/failure/suspects.ts', '!(stress.isLate && areRefutationsSlow)', 'true')],
    scene: { incident: 'heal', members: 72, before: 'halves-part-briefly', cores: 0.12 },
    figure: 'false reports',
    measures: 'false reports when 72 members on 0.12 cores heal after 10 s',
    seeds: 1,
  },
  {
    name: 'stress/ping-before-dial',
    does: 'a returning member is pinged before it is dialed',
    edits: [swap('gossip/membership/returns.ts', 'this.#undialled.has(row)', 'true')],
    scene: { incident: 'reunion', members: 40, before: 'halves-forget' },
    figure: 'connections',
    measures: 'connections when 40 members heal after forgetting each other',
    seeds: 1,
  },
]
