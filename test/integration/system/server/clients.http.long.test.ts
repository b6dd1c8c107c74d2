/** The table of `clients.ts` for `node:http`, with the service on each supported line of Node.js. */
import { NODE_LINES, nodeBinary } from '../../../package/installations.ts'
import { testClients } from './clients.ts'

for (const line of NODE_LINES) testClients('http', line, nodeBinary)
