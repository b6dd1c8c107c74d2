/**
 * Installs and builds what the later stages share, so that no download runs beside a test or
 * counts toward its timeout. Prints the directory of each line of Node.js as `LINE DIRECTORY`.
 */
import { dirname } from 'node:path'
import { bundlers, consumer, hosts, NODE_LINES, nodeBinary, officialNode } from './packaging/installations.ts'
import { RELEASES, type Release, releasedFolder } from './support/released.ts'
import { IS_RELEASE } from './support/scale.ts'

async function installNodes(): Promise<void> {
  for (const line of NODE_LINES) console.log(line, dirname(await nodeBinary(line)))
  await officialNode('26')
}

await Promise.all([installNodes(), hosts(), consumer(), IS_RELEASE && bundlers()])
const releases = IS_RELEASE
  ? (Object.keys(RELEASES) as Release[])
  : (['0.3.0', '0.4.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0'] as const)
for (const release of releases) releasedFolder(release)
