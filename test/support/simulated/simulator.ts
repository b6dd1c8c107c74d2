/** What tests and benchmarks use of the simulator. The public entry is `folkmoot/simulator`. */

export { InvariantBroken } from '../../../src/simulator/invariants/events.ts'
export { CALM, type Cut, DELAYS, type Delays, type Weather } from '../../../src/simulator/network.ts'
export type { Transition } from '../../../src/simulator/node/application.ts'
export type { PendingReply } from '../../../src/simulator/node/node.ts'
export { SimulatedNode } from '../../../src/simulator/node/node.ts'
export { World, type WorldOptions } from '../../../src/simulator/world.ts'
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
