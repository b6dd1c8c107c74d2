/**
 * Fills the cache for files that will run without the host's network. Each argument is `servers`,
 * `tested-releases` or a version. After a failure, only the tests that need that download fail or are skipped.
 */
import { RELEASES, type Release, releasedFolder, TESTED_RELEASES } from '../../support/released.ts'
import { without } from '../../support/servers/programs.ts'

const wanted = process.argv.slice(2)
const isRelease = (name: string): name is Release => Object.hasOwn(RELEASES, name)

if (wanted.includes('servers')) for (const server of ['consul', 'etcd'] as const) without(server)
for (const release of wanted.includes('tested-releases') ? [...TESTED_RELEASES, ...wanted] : wanted) {
  try {
    if (isRelease(release)) releasedFolder(release)
  } catch (error) {
    console.error(`Cannot build ${release}: ${error}`)
  }
}
