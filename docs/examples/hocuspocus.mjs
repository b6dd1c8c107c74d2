/** Collaborative editing on several instances, without Redis. See the guide "Recipes for objects". */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { Cluster, handleSignals } from 'folkmoot'
import pg from 'pg'
import { collaboration } from './hocuspocus-rooms.mjs'

const { NAME, HOST, PORT, CLUSTER_PORT, SEEDS, DATABASE_URL, EDITOR_TOKEN } = process.env
// Without a listener, a restart of the database ends the process.
const pool = new pg.Pool({ connectionString: DATABASE_URL }).on('error', (error) =>
  console.error(error.message),
)
const cluster = await Cluster.create({
  nodeName: NAME,
  bind: `${HOST}:${CLUSTER_PORT}`,
  seeds: SEEDS?.split(','),
  ready: false,
})

const onUpgrade = collaboration(cluster, pool, {
  // Replace this with the check of your own sessions.
  async onAuthenticate({ token }) {
    if (!EDITOR_TOKEN || token !== EDITOR_TOKEN) throw new Error('the token is wrong')
  },
})
const server = createServer((_, response) => response.writeHead(404).end()).on('upgrade', onUpgrade)
handleSignals(cluster, { server, ended: () => pool.end() })
await once(server.listen(Number(PORT), HOST), 'listening')
await cluster.warmUp()
await cluster.setReady()
console.log(`${NAME} is ready`)
