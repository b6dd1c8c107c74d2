/** An HTTP service that is a node of Consul. See the guide "Consul and etcd". */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { Cluster, handleSignals } from 'folkmoot'
import { consul, consulPool } from 'folkmoot/consul'

const [nodeName, bind, ...servers] = process.argv.slice(2)
const cluster = await Cluster.create({
  ...consulPool({ datacenter: 'dc1', nodeName }),
  bind,
  encryptionKeys: process.env.CONSUL_GOSSIP_KEY ? [process.env.CONSUL_GOSSIP_KEY] : [],
})
await cluster.join(servers)

const server = createServer((_request, response) => response.end(nodeName)).listen(
  0,
  cluster.localMember().address,
)
await once(server, 'listening')
const { port } = /** @type {import('node:net').AddressInfo} */ (server.address())
const node = consul(cluster, { services: [{ name: 'shop', port }] })
await node.registered()

handleSignals(cluster, { server })
console.log(`${nodeName} is registered`)
