/** A run on the compiled sources, for tests. */
import type { TestContext } from 'node:test'
import { SeededRandom } from '../../../src/util/random.ts'
import { folderOf } from '../../support/local.ts'
import { SEED } from '../../support/scale.ts'
import { judge } from './rules/index.ts'
import { type RunOptions, run } from './run.ts'

export type Plan = Pick<RunOptions, 'steps' | 'isRolling'> & Partial<RunOptions>

/** `violations` has the first one of each broken rule. */
export async function judgedRun(
  t: TestContext,
  plan: Plan,
): Promise<{ violations: Record<string, string>; error: unknown }> {
  const { history, error } = await run({
    build: { library: 'folkmoot' },
    folder: folderOf(t),
    hasKeys: true,
    hasShare: true,
    random: new SeededRandom(SEED),
    log: (line) => t.diagnostic(line),
    ...plan,
  })
  const broken = [...judge(history, plan)].filter(([, { violations }]) => violations.length > 0)
  return {
    violations: Object.fromEntries(broken.map(([rule, { violations }]) => [rule, violations[0].text])),
    error,
  }
}
