/** A service that `client.mjs` finds by its tags. See the guide "Recipes". */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { Cluster, handleSignals } from 'folkmoot'

const [nodeName, ...seeds] = process.argv.slice(2)
const server = createServer((_request, response) => response.end(nodeName)).listen(0, '127.0.0.1')
await once(server, 'listening')
const { port } = /** @type {import('node:net').AddressInfo} */ (server.address())
const tags = { role: 'web', http: String(port) }
const cluster = await Cluster.create({ nodeName, bind: '127.0.0.1:0', seeds, tags })
handleSignals(cluster, { server })
console.log(`127.0.0.1:${cluster.localMember().port}`)
