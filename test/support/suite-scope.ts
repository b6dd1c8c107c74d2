import { after } from 'node:test'
import type { Scope } from './networks/virtual-network.ts'

/** The scope of processes that all tests of a suite share. Call it in the body of `describe()`. */
export function suiteScope(): Scope {
  const ends: (() => unknown)[] = []
  after(() => Promise.all(ends.map((end) => end())))
  return { after: (end) => ends.push(end) }
}
