/** The table of `clients.ts` for `node:http2`, with the service on each supported line of Node.js. */
import { NODE_LINES, nodeBinary } from '../../../package/installations.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'
import { testClients } from './clients.ts'

for (const line of NODE_LINES) testClients('http2', line, nodeBinary)
for (const line of IS_FULL_MATRIX ? NODE_LINES : ['24']) testClients('http2 without TLS', line, nodeBinary)
