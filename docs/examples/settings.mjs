/** Reloads its settings from PostgreSQL when another instance has changed them. See the guide "Recipes". */
import { Cluster, handleSignals } from 'folkmoot'
import pg from 'pg'

const [nodeName, seed, key, value] = process.argv.slice(2)
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })
pool.on('error', (error) => console.error(error.message))
const cluster = await Cluster.create({ nodeName, bind: '127.0.0.1:0', seeds: seed ? [seed] : [] })
handleSignals(cluster, { ended: () => pool.end() })

async function load() {
  const { rows } = await pool.query('SELECT key, value FROM settings')
  console.log(Object.fromEntries(rows.map((row) => [row.key, row.value])))
}
// One load at a time, so that an older result cannot replace a newer one.
let loading = Promise.resolve()
const reload = () => (loading = loading.then(load).catch(console.error))

cluster.on('user-event', (event) => event.name === 'settings' && reload())
cluster.on('resync', reload)
setInterval(reload, 60_000).unref() // retries a failed load, and finds changes made by other programs

await reload()
console.log(`127.0.0.1:${cluster.localMember().port}`)
if (key) {
  await pool.query('INSERT INTO settings VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET value = $2', [
    key,
    value,
  ])
  await cluster.userEvent('settings')
}
