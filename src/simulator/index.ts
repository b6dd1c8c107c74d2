/**
 * The simulator: the real actors in virtual time, on a network with a seed. `workers/simulator/`
 * has the public entry `folkmoot/simulator`.
 */

export { InvariantBroken } from './checks/events.ts'
export { CALM, type Cut, DELAYS, type Delays, type Weather } from './network.ts'
export type { Transition } from './node/application.ts'
export type { PendingReply } from './node/node.ts'
export { SimulatedNode } from './node/node.ts'
export {
  type ChaosOptions,
  type ChaosReport,
  chaos,
  play,
  ScenarioFailed,
  SMALL_POOLS,
} from './scenarios/run.ts'
export {
  type Bounds,
  EPISODES,
  FAULTS,
  type Fault,
  FEATURES,
  parse,
  print,
  type Scenario,
  scenarioOf,
} from './scenarios/scenario.ts'
export { shrink } from './scenarios/shrink.ts'
export { World, type WorldOptions } from './world.ts'
