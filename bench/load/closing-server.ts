/**
 * A plain HTTP server with a member: `node closing-server.js with|without`, which says whether
 * `handleSignals()` gets the server. It sends its port over IPC, and its CPU time on request.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { PackedCluster, packedHandleSignals } from '../../test/support/measured/packed.ts'

const cluster = await PackedCluster.create({ bind: '127.0.0.1:0' })
const server = createServer((_request, response) => response.end('hello'))
server.on('upgrade', (_request, socket) => socket.write('HTTP/1.1 101 Switching Protocols\r\n\r\n'))
packedHandleSignals(cluster, process.argv[2] === 'with' ? { server } : {})
await once(server.listen(0, '127.0.0.1'), 'listening')

process.on('disconnect', () => process.exit())
process.on('message', () => process.send?.(process.cpuUsage()))
process.send?.(server.address())
