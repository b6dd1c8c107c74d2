/** Selects the newest PostgreSQL, which `.ci/run --full` installs. Import it before `postgres-server.ts` loads. */
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { cacheDirectory } from '../../../support/cache.ts'
import { IS_CI } from '../../../support/scale.ts'

const program = join(cacheDirectory('servers'), 'postgres', 'bin', 'postgres')
process.env.POSTGRES = program

/** In CI a missing server is a failure, unless there is no micromamba to install it. */
export const WITHOUT_NEWEST =
  !existsSync(program) &&
  !(IS_CI && spawnSync('micromamba', ['--version']).status === 0) &&
  'the newest PostgreSQL is not installed (.ci/run --full needs micromamba for it): its tests were SKIPPED'
