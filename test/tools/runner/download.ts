/**
 * Fills the cache for files that will run without the host's network. Each argument is `servers` or
 * `previous-release`. After a failure, only the tests that need that download fail or are skipped.
 */
import { PREVIOUS_RELEASE, releasedFolder } from '../../support/released.ts'
import { without } from '../../support/servers/programs.ts'

const wanted = process.argv.slice(2)

if (wanted.includes('servers')) for (const server of ['consul', 'etcd'] as const) without(server)
try {
  if (wanted.includes('previous-release')) releasedFolder()
} catch (error) {
  console.error(`Cannot build ${PREVIOUS_RELEASE}: ${error}`)
}
