/**
 * Installs and builds what the later stages share, so that no download runs beside a test or
 * counts toward its timeout. Prints the directory of each line of Node.js as `LINE DIRECTORY`.
 * With the argument `all`, it adds what the stage `long` needs.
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

const isAll = process.argv[2] === 'all'

async function installNodes(): Promise<void> {
  for (const line of isAll ? NODE_LINES : ['24']) console.log(line, dirname(await nodeBinary(line)))
  if (isAll) await officialNode('26')
}

await Promise.all([installNodes(), isAll && hosts(), consumer(), isAll && bundlers(), isAll && frameworks()])
releasedFolder()
