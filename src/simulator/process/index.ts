/** `folkmoot/simulator`: clusters in virtual time, for the tests of applications. */
export { SimulationBroken, SimulationTimeout } from '../../errors/errors.ts'
export type { Cut, Delays, Weather } from '../network.ts'
export { type MemoryStorage, memoryStorage } from './memory-storage.ts'
export type { FaultyDisk, Program, SimulatedProcess } from './process.ts'
export { type Duration, type Simulation, type SimulationOptions, simulate } from './simulation.ts'
