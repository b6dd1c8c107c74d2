/** False failures under packet loss, overload and partitions in virtual time, beside those of the previous release. */

import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { ClusterOptions } from '../../src/options/options.ts'
import { releasedFolder } from '../../test/support/released.ts'
import type { Context, SectionResult } from '../../test/support/report/report.ts'
import { type SimulatedNode, World } from '../../test/support/simulated/simulator.ts'

const MEMBERS = 12
const SEEDS = { full: 50, quick: 1 }
const FORMING_MS = 5_000
const FAULT_MS = 60_000
/** Longer than an unconfirmed suspicion. */
const AFTERMATH_MS = 30_000

interface Trial {
  /** The number of members that the fault hits. */
  affected: number
  options?: ClusterOptions
  play(world: World, affected: SimulatedNode[], healthy: SimulatedNode[]): void
}

const loss = (share: number, options: ClusterOptions = {}): Trial => ({
  affected: 0,
  options,
  play(world) {
    world.network.weather = { ...world.network.weather, loss: share }
    world.run(FAULT_MS)
  },
})

const slow = (turnMs: number): Trial => ({
  affected: 2,
  play(world, affected) {
    for (const node of affected) node.slow(turnMs)
    world.run(FAULT_MS)
    for (const node of affected) node.slow(0)
  },
})

/** The anomaly of the Lifeguard paper: timers run, and messages wait. */
const blocked = (ms: number): Trial => ({
  affected: 3,
  play(world, affected) {
    for (const end = world.now + FAULT_MS; world.now < end; world.run(64)) {
      for (const node of affected) world.network.blockedMembers.block(node)
      world.run(ms)
      for (const node of affected) world.network.blockedMembers.unblock(node)
    }
  },
})

const cut = (ms: number): Trial => ({
  affected: 1,
  play(world, affected, healthy) {
    world.split(affected, healthy)
    world.run(ms)
    world.network.heal()
  },
})

const TRIALS: Record<string, Trial> = {
  'loss 10%': loss(0.1),
  'loss 20%': loss(0.2),
  'loss 30%': loss(0.3),
  'loss 30% without TCP pings': loss(0.3, { tcpFallbackPings: false }),
  'slow 2.8 s a turn': slow(2_800),
  'blocked 8 s': blocked(8_000),
  'blocked 33 s': blocked(33_000),
  'cut 5 s': cut(5_000),
  'cut 20 s': cut(20_000),
  'cut 60 s': cut(60_000),
}

/** Counts the reports that a healthy member has failed, by the kind of member that reports it. */
function measure(Simulated: typeof World, trial: Trial, seeds: number) {
  const found = { healthy: 0, affected: 0 }
  for (let seed = 1; seed <= seeds; seed++) {
    const names = new Set<string>()
    const world = new Simulated({
      seed,
      handling: 'share',
      applications: 'light',
      options: { compression: false, coordinates: false, hostStall: { after: 0 }, ...trial.options },
      keep({ kind, name, observer }) {
        if (kind === 'failed' && !names.has(name)) found[names.has(observer) ? 'affected' : 'healthy'] += 1
        return false
      },
    })
    const nodes = world.pool(MEMBERS)
    const affected = nodes.slice(0, trial.affected)
    for (const { name } of affected) names.add(name)
    world.run(FORMING_MS + 1_000 * world.faults.next())
    trial.play(world, affected, nodes.slice(trial.affected))
    if (trial.affected > 0) world.run(AFTERMATH_MS)
  }
  return found
}

export async function run({ size, tries, rows: chosen, log }: Context): Promise<SectionResult> {
  const seeds = tries ?? SEEDS[size]
  const module = join(releasedFolder(), 'dist', 'src', 'simulator', 'world.js')
  const released: { World: typeof World } = await import(pathToFileURL(module).href)
  const rows = Object.entries(TRIALS)
    .filter(([fault]) => chosen?.some((start) => fault.startsWith(start)) ?? true)
    .map(([fault, trial]) => {
      const [now, before] = [World, released.World].map((Simulated) => measure(Simulated, trial, seeds))
      log(`${fault}: ${JSON.stringify({ now, before })}`)
      return {
        fault,
        'at healthy members': now.healthy,
        'at healthy members, previous': before.healthy,
        'at affected members': now.affected,
        'at affected members, previous': before.affected,
      }
    })
  const title = 'Healthy members that are reported as failed'
  return {
    title,
    method: `${MEMBERS} members in virtual time, with the LAN profile and ${seeds} seeds for each fault.`,
    tables: [
      { title, rows, note: 'Each report counts. A member that is cut off for long should fail all others.' },
    ],
    plots: [],
  }
}
