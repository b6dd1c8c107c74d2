/** The table of `clients.ts` for HTTP/1 over TLS, with the service on each supported line of Node.js. */
import { NODE_LINES, nodeBinary } from '../../../package/installations.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'
import { testClients } from './clients.ts'

for (const line of NODE_LINES) testClients('https', line, nodeBinary)
for (const line of IS_FULL_MATRIX ? NODE_LINES : ['24'])
  testClients('https on an http2 server', line, nodeBinary)
