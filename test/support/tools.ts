/** Tests that need another program are skipped without it. In CI they run and fail. */
import { spawnSync } from 'node:child_process'
import { IS_CI } from './scale.ts'

/** For the option `skip` of a test. */
export function withoutProgram(program: string): string | false {
  if (IS_CI || spawnSync(program, ['--version']).error === undefined) return false
  return `no \`${program}\` on this machine`
}
