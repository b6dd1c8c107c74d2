/** The variables that make a test larger, or give it other random inputs. */
import type { Threads } from 'folkmoot'

/** True in `npm run stress -- --only matrices`, which runs each test with all its variants. */
export const IS_FULL_MATRIX: boolean = process.env.FULL_MATRIX === 'true'

/** True in `.ci/run`, where a missing program fails a test instead of skipping it. */
export const IS_CI: boolean = process.env.CI === 'true'

/** The seed of all random inputs. It is fixed, so that each run tests the same cases. */
export const SEED: number = numberFrom('SEED', 1)

/** Multiplies the counts and durations of the tests that can run longer. */
export const SCALE: number = numberFrom('SCALE', 1)

/** The values of `threads` for a test that is not about threads: all three only with the full matrices. */
export const THREADS: readonly Threads[] = IS_FULL_MATRIX ? ['per-actor', 'one', 'none'] : ['per-actor']

export function scaled(count: number): number {
  return Math.max(1, Math.round(count * SCALE))
}

function numberFrom(variable: string, fallback: number): number {
  const text = process.env[variable] ?? ''
  const value = text === '' ? fallback : Number(text)
  if (!Number.isFinite(value)) throw new Error(`${variable} must be a number, not "${text}"`)
  return value
}
