/** Imitation of other operating systems. */
import type { TestContext } from 'node:test'

/** Makes this thread take the branches for `platform` until the test ends. */
export function imitate(t: Pick<TestContext, 'after'>, platform: NodeJS.Platform): void {
  const real = process.platform
  Object.defineProperty(process, 'platform', { value: platform })
  t.after(() => Object.defineProperty(process, 'platform', { value: real }))
}
