/** The leader writes a report to PostgreSQL every second. See the guide "Leader election". */
import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster, ClusterLeft, handleSignals } from 'folkmoot'
import { postgres } from 'folkmoot/postgres'
import pg from 'pg'

const [name, port = '0'] = process.argv.slice(2)
const cluster = await Cluster.create({ nodeName: name, bind: '127.0.0.1:0' })
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 5_000 })
// Without a listener, a connection that breaks during a transaction crashes the process.
pool.on('connect', (client) => client.on('error', () => {}))

let lastSuccess = 0
const metrics = createServer((_request, response) => {
  response.setHeader('content-type', 'text/plain').end(`job_last_success_seconds ${lastSuccess}\n`)
})
metrics.listen(Number(port), '127.0.0.1').unref()
handleSignals(cluster, { server: metrics })

/** @param {import('folkmoot/postgres').PostgresTerm} term */
async function writeReport({ fence }) {
  const client = await pool.connect()
  try {
    await client.query('BEGIN')
    await fence(client) // throws ERR_TERM_OVER in a former leader
    await client.query('INSERT INTO reports (author) VALUES ($1)', [name])
    await client.query('COMMIT')
    client.release()
  } catch (error) {
    client.release(true) // closes the connection, which rolls back
    throw error
  }
}

/** @param {import('folkmoot/postgres').PostgresTerm} term */
async function report(term) {
  while (!term.signal.aborted) {
    try {
      await writeReport(term)
      lastSuccess = Date.now() / 1_000
    } catch (error) {
      console.error(`the report failed: ${error}`) // for example, while the database restarts
    }
    await sleep(1_000, undefined, { signal: term.signal }).catch(() => {})
  }
}

try {
  await postgres(pool, { schema: 'folkmoot' }).lead('reports', report, { cluster })
} catch (error) {
  if (!(error instanceof ClusterLeft)) throw error
} finally {
  await pool.end()
}
