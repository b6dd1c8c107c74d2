/**
 * Installs and builds what the later stages share, so that no download runs beside a test or
 * counts toward its timeout. Prints the directory of each line of Node.js as `LINE DIRECTORY`.
 * Its argument is the last stage of the run: `standard`, `full` or `release`.
 */
import { dirname } from 'node:path'
import {
  bundlers,
  consumer,
  frameworks,
  hosts,
  NODE_LINES,
  nodeBinary,
  officialNode,
} from '../../package/installations.ts'
import { releasedFolder } from '../../support/released.ts'
import { IS_RELEASE } from '../../support/scale.ts'

const isFull = process.argv[2] !== 'standard'

async function installNodes(): Promise<void> {
  for (const line of isFull ? NODE_LINES : ['24']) console.log(line, dirname(await nodeBinary(line)))
  if (isFull) await officialNode('26')
}

await Promise.all([
  installNodes(),
  isFull && hosts(),
  consumer(),
  IS_RELEASE && bundlers(),
  IS_RELEASE && frameworks(),
])
releasedFolder()
