/** The mechanisms that detect failures, and that prevent false reports. */
import type { Mechanism } from '../mechanism.ts'
import { skip, swap } from '../switches.ts'

const CRASH_IN_OUTAGE = {
  scene: { incident: 'crash-in-outage', members: 10 },
  figure: 'ms',
  measures: 'time for one of 10 members to learn of a crash during its outage of 3 s',
  seeds: 8,
} as const
const TWO_OF_TWENTY_SURVIVE = {
  scene: { incident: 'two-survive', members: 20 },
  figure: 'ms',
  measures: 'time to detect that 18 of 20 hosts are lost',
  seeds: 16,
} as const
const TWO_OF_TEN_SURVIVE = {
  scene: { incident: 'most-lost', members: 10 },
  figure: 'ms',
  measures: 'time to detect that 8 of 10 hosts are lost',
  seeds: 12,
} as const

export const FAILURES: readonly Mechanism[] = [
  {
    name: 'failures/lone-suspicions',
    does: 'a member asks about a suspicion that nobody confirms',
    edits: [swap('gossip/failure/lone-suspicions.ts', 'stress.skipsLoneRequests', 'true')],
    ...CRASH_IN_OUTAGE,
  },
  {
    name: 'failures/catch-up',
    does: 'a push/pull follows an outage',
    edits: [swap('gossip/gossip.ts', 'antiEntropy.catchUp(row)', 'undefined')],
    ...CRASH_IN_OUTAGE,
  },
  {
    name: 'failures/nack',
    does: 'a nack ends the wait of a probe',
    edits: [
      swap(
        'detector/probe/prober.ts',
        'Math.max(soon, probe.startedAt + settings.probeInterval)',
        'Infinity',
      ),
    ],
    ...TWO_OF_TEN_SURVIVE,
  },
  {
    name: 'failures/confirmers',
    does: 'the expected confirmations count only reachable members',
    edits: [skip('gossip/membership/suspicion.ts', 'setConfirmers(count: number): void {')],
    ...TWO_OF_TEN_SURVIVE,
  },
  {
    name: 'failures/more-relays',
    does: 'an indirect ping gets further relays',
    edits: [swap('detector/probe/prober.ts', 'relays.length > 0', 'false')],
    ...TWO_OF_TWENTY_SURVIVE,
  },
  {
    name: 'failures/repeated-suspicion',
    does: 'a failed probe repeats its suspicion',
    edits: [
      swap(
        'gossip/membership/membership.ts',
        '2 * members.countOf(NODE_STATE.alive) <= members.nodeCount',
        'false',
      ),
    ],
    ...TWO_OF_TWENTY_SURVIVE,
  },
  {
    name: 'failures/check-rounds',
    does: 'all members are checked after two exits',
    edits: [swap('gossip/failure/mass-failure.ts', '!isTogether', 'true')],
    scene: { incident: 'most-crash', members: 20 },
    figure: 'ms',
    measures: 'time to detect that 16 of 20 members were killed',
    seeds: 4,
  },
  {
    name: 'failures/roll-call',
    does: 'all members are pinged when relays are silent',
    edits: [skip('gossip/failure/mass-failure.ts', 'onSilence(): void {')],
    scene: { incident: 'one-survives', members: 10 },
    figure: 'ms',
    measures: 'time for the only survivor of 10 members to detect that the other hosts are lost',
    seeds: 2,
  },
  {
    name: 'failures/calls',
    does: 'a member is still pinged after its suspicion has timed out',
    edits: [skip('gossip/failure/local-verdicts.ts', 'onPublicVerdict(row: number): void {')],
    scene: { incident: 'long-split', members: 10 },
    figure: 'ms',
    measures: 'time until two halves of 10 members list each other after 60 to 90 s apart',
    seeds: 3,
  },
  {
    name: 'failures/refutation-requests',
    does: 'a member requests the refutation of a suspect',
    edits: [skip('gossip/failure/refutation-requests.ts', 'send(row: number): void {')],
    scene: {
      incident: 'nothing',
      members: 6,
      loss: 0.7,
      options: { profile: 'local', tcpFallbackPings: false },
    },
    figure: 'false reports',
    measures: 'false reports among 6 members with the profile `local`, 70% loss and no TCP pings',
    seeds: 16,
  },
]
