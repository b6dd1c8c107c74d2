/** The kinds of runs that find planted bugs. */
import { ObjectRuleBroken } from '../support/objects/judge.ts'
import { CALM, chaos, play, type Scenario, ScenarioFailed, World } from '../support/simulated/simulator.ts'
import { ON_BAD_NETWORK, playBurst, WHOLE } from './gossip/events/event-bursts.ts'
import { runLinks } from './links/run.ts'
import { runSharedLinks } from './links/shared-run.ts'
import { runObjects } from './objects/run.ts'
import { runPresence } from './presence/run.ts'
import { Broken } from './presence/user.ts'
import { LeadBroken, runLead } from './stores/run.ts'

const QUIET: Scenario = {
  seed: 1,
  nodes: 2,
  profile: 'local',
  features: [],
  weather: CALM,
  chaos: 0,
  faults: [],
  isLean: true,
}

/** Each returns the rule that the run of a seed breaks, if any. */
export const TRIALS = {
  invariants(seed: number, directed?: Partial<Scenario>): string | undefined {
    try {
      if (directed === undefined) chaos({ seed })
      else play({ ...QUIET, ...directed, seed })
      return undefined
    } catch (error) {
      if (error instanceof ScenarioFailed) return error.rule
      throw error
    }
  },
  'false-positives'(seed: number): string | undefined {
    try {
      return chaos({ seed }).falselyFailed > 0 ? 'no healthy member is declared failed' : undefined
    } catch (error) {
      if (error instanceof ScenarioFailed) return undefined
      throw error
    }
  },
  /** The scenarios wait so long that failed members are reaped, and return even without a refutation. */
  partition(seed: number): string | undefined {
    const world = new World({ seed })
    const [one, other] = world.pool(2)
    world.run(10_000)
    world.split([one], [other])
    world.runUntil(() => one.inStatus('failed').length > 0, 60_000)
    world.network.heal()
    world.join(other, one)
    return world.runUntil(() => world.isOneView(), 5_000) <= 5_000
      ? undefined
      : 'a join heals a partition within 5 s'
  },
  /** The scenarios have too few user events for some bugs. */
  burst(seed: number): string | undefined {
    const result = playBurst({ ...ON_BAD_NETWORK, seed })
    const count = Object.keys(WHOLE).find((name) => Reflect.get(result, name) > 0)
    return count === undefined ? undefined : `no event of a burst is ${count}`
  },
  async leaders(seed: number): Promise<string | undefined> {
    try {
      await runLead(seed)
      return undefined
    } catch (error) {
      if (error instanceof LeadBroken) return error.rule
      throw error
    }
  },
  async presence(seed: number): Promise<string | undefined> {
    try {
      await runPresence(seed)
      return undefined
    } catch (error) {
      if (error instanceof Broken) return error.rule
      throw error
    }
  },
  'objects, deploy': objectsIn('deploy'),
  'objects, breaks': objectsIn('broken links'),
  'objects, crash': objectsIn('crash'),
  'objects, freeze': objectsIn('freeze'),
  'objects, hung': objectsIn('hung'),
  'objects, two writers': objectsIn('two writers'),
  links: linksIn(),
  'links, breaks': linksIn('breaking connections'),
  'links, blocked': linksIn('blocked subscriber'),
  'links, slow': linksIn('slow subscriber'),
  'links, drain': linksIn('drain'),
  'links, leave': linksIn('leave'),
  'links, shared': async (seed: number) =>
    (await runSharedLinks(seed, { publishesAtAttach: true })).violations.at(0)?.rule,
}

/** Without episodes, each seed chooses its own. */
function linksIn(...episodes: string[]): (seed: number) => Promise<string | undefined> {
  return async (seed) =>
    (await runLinks(seed, episodes.length > 0 ? episodes : undefined)).violations.at(0)?.rule
}

function objectsIn(...episodes: string[]): (seed: number) => Promise<string | undefined> {
  return async (seed) => {
    try {
      await runObjects(seed, episodes)
      return undefined
    } catch (error) {
      // An illegal transition of an object throws in its process, and fails the campaign too.
      return error instanceof ObjectRuleBroken ? error.rule : `${error}`.split('\n')[0]
    }
  }
}

export type Trial = keyof typeof TRIALS
