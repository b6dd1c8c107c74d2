/** The newest and the oldest supported PostgreSQL, which `get-postgres.sh` installs. */
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { cacheDirectory } from '../../../support/cache.ts'
import { IS_CI } from '../../../support/scale.ts'

/**
 * Call it before `postgres-server.ts` loads. Returns the `skip` option of the tests: in CI a missing server is a
 * failure, unless there is no micromamba to install it.
 */
export function selectServer(folder: 'postgres' | 'postgres-13'): string | false {
  const program = join(cacheDirectory('servers'), folder, 'bin', 'postgres')
  process.env.POSTGRES = program
  return (
    !existsSync(program) &&
    !(IS_CI && spawnSync('micromamba', ['--version']).status === 0) &&
    `${program} is not installed (.ci/run --all needs micromamba for it): its tests were SKIPPED`
  )
}
