/**
 * Installs and builds what the later stages share, so that no download runs beside a test or
 * counts toward its timeout. Prints the directory of each line of Node.js as `LINE DIRECTORY`.
 * Its argument is the last stage of the run: `standard`, `full`, `long`, `release` or `extended`.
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

const isFull = process.argv[2] !== 'standard'
const hasToolchains = ['release', 'extended'].includes(process.argv[2])

async function installNodes(): Promise<void> {
  for (const line of isFull ? NODE_LINES : ['24']) console.log(line, dirname(await nodeBinary(line)))
  if (isFull) await officialNode('26')
}

await Promise.all([
  installNodes(),
  isFull && hosts(),
  consumer(),
  hasToolchains && bundlers(),
  hasToolchains && frameworks(),
])
releasedFolder()
