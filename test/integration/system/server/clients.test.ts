/** The table of `clients.ts` for one protocol. The files of the stage `full` have all protocols and lines of Node.js. */
import { testClients } from './clients.ts'

testClients('http', process.versions.node, () => process.execPath)
