/** Plays the incident of a row once. Import it only after the hooks, which give the source its switches. */
import type { Actor } from '../../../../src/mail/actor.ts'
import type { ToGossip } from '../../../../src/mail/mail.ts'
import { type ClusterOptions, WITHOUT_LINKS } from '../../../../src/options/options.ts'
import { introducedWorld } from '../../../support/simulated/counted-cluster.ts'
import { playIncident } from '../../../support/simulated/incidents/incidents.ts'
import { PoolFleet } from '../../../support/simulated/incidents/pool-fleet.ts'
import type { SimulatedNode } from '../../../support/simulated/simulator.ts'
import { type ClusterScene, type Figures, LIMIT_MS, type Scene } from './mechanism.ts'
import { MECHANISMS } from './mechanisms.ts'
import { PROGRAMS } from './programs/index.ts'

/** Traffic and false reports are also counted for this long after the incident. */
const AFTERMATH_MS = 5_000
/** In a small cluster, all members have connected to their watchers and probed each other after this time. */
const WARM_UP_MS = 15_000
const MAX_WARMED_MEMBERS = 33
const AGENT_OPTIONS: ClusterOptions & { [WITHOUT_LINKS]: true } = {
  [WITHOUT_LINKS]: true,
  extraGossipRounds: 0,
}
/** An agent still numbers its events, and would wait forever for one that it cannot request. */
const OFF_IN_AGENTS = new Set(
  MECHANISMS.map(({ name }) => name).filter((name) => !name.startsWith('events/')),
)

let switchedOff: string | undefined
let isAgentsTurn = false

Object.assign(globalThis, {
  isOff: (name: string) => name === switchedOff || (isAgentsTurn && OFF_IN_AGENTS.has(name)),
})

/** A simulated Serf agent has no links and no early rounds of gossip, and its gossip actor has the mechanisms off. */
function asAgent(actor: Actor<ToGossip>, { settings }: SimulatedNode): Actor<ToGossip> {
  if (!settings.withoutLinks) return actor
  const turn = (run: () => void): void => {
    isAgentsTurn = true
    run()
    isAgentsTurn = false
  }
  return {
    get wakeAt() {
      return actor.wakeAt
    },
    wake: (now) => turn(() => actor.wake(now)),
    receive: (mail, now) => turn(() => actor.receive(mail, now)),
  }
}

/** `off` names the mechanism that is switched off. */
export async function playTrial(scene: Scene, seed: number, off: string | undefined): Promise<Figures> {
  switchedOff = off
  if (!('program' in scene)) return playInCluster(scene, seed)
  const figure = await PROGRAMS[scene.program](seed)
  return { ms: figure, count: figure, 'false reports': NaN, datagrams: NaN, connections: NaN, kB: NaN }
}

async function playInCluster(scene: ClusterScene, seed: number): Promise<Figures> {
  const { members, options = {}, hasAgents, before, cores, loss = 0, incident } = scene
  const optionsOf = (index: number): ClusterOptions => (hasAgents && index % 2 === 1 ? AGENT_OPTIONS : {})
  const fleet = new PoolFleet(seed, (keep) =>
    introducedWorld(members, { seed, options, keep, tamper: asAgent }, optionsOf),
  )
  const { world } = fleet
  fleet.limitMs = LIMIT_MS
  fleet.setWeather({ loss })
  if (members > 1 && members <= MAX_WARMED_MEMBERS) await fleet.advance(WARM_UP_MS)
  await fleet.wait([0, 1_000])
  if (before !== undefined) await playIncident(fleet, before)
  if (cores !== undefined) world.limitCpu(cores)
  const { counters } = world.network
  const counted = counters.snapshot()
  const added = (name: string): number => counters.get(name) - (counted[name] ?? 0)
  const figure = await playIncident(fleet, incident)
  await fleet.advance(AFTERMATH_MS)
  return {
    ms: Math.min(figure, LIMIT_MS),
    count: figure,
    'false reports': fleet.falseReports,
    datagrams: added('sent'),
    connections: added('dialled'),
    kB: (added('bytes') + added('stream-bytes')) / 1_000,
  }
}
