/** `npm run compare -- --mechanisms`: each mechanism's incident, with the mechanism and without it. */
import { availableParallelism } from 'node:os'
import { Piscina } from 'piscina'
import { modulePath } from '../../../support/checkout.ts'
import type { Scope } from '../../../support/servers/programs.ts'
import { withBug } from '../../mutations/replacement.ts'
import type { Figures, Mechanism } from './mechanism.ts'
import { MECHANISMS } from './mechanisms.ts'
import { changesOf } from './switches.ts'
import type { Measured } from './table.ts'
import type { Trial } from './worker.ts'

/** Each thread compiles the simulator anew, so more would save little. */
const MAX_THREADS = 4

/** Starts the threads, and returns the function that measures a row. */
export function startMeasuring(scope: Scope, firstSeed: number): (mechanism: Mechanism) => Promise<Measured> {
  const pool = new Piscina<Trial, Figures>({
    filename: modulePath('test/tools/comparison/mechanisms/worker.ts'),
    workerData: changesOf(MECHANISMS).map(withBug),
    minThreads: 1,
    maxThreads: Math.min(MAX_THREADS, availableParallelism()),
    idleTimeout: Number.POSITIVE_INFINITY,
  })
  scope.after(() => pool.destroy())
  // Many rows share a scene, and so its figures with all mechanisms.
  const played = new Map<string, Promise<Figures>>()
  const play = (trial: Trial): Promise<Figures> => {
    const key = JSON.stringify(trial)
    const figures = played.get(key) ?? pool.run(trial)
    played.set(key, figures)
    return figures
  }
  const meanOf = async ({ scene, seeds, figure }: Mechanism, off?: string): Promise<number> => {
    const all = await Promise.all(
      Array.from({ length: seeds }, (_, i) => play({ scene, seed: firstSeed + i, off })),
    )
    return all.reduce((sum, figures) => sum + figures[figure], 0) / seeds
  }
  return async (mechanism) => {
    const [withIt, without] = await Promise.all([meanOf(mechanism), meanOf(mechanism, mechanism.name)])
    return { mechanism, withIt, without }
  }
}
