/**
 * A cache in which the owner of a key reads it from the database. Start it with `node run.mjs cache`.
 *
 *     curl -X PUT 'http://127.0.0.1:3001/color?value=green'
 *     curl http://127.0.0.1:3002/color
 */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { Cluster, handleSignals } from 'folkmoot'

const { NAME, HOST, PORT, CLUSTER_PORT, SEEDS, DATABASE = 'cache-database' } = process.env
const MAX_ENTRIES = 10_000

// A directory stands in for your database.
await mkdir(DATABASE, { recursive: true })
const database = {
  /** @param {string} key */
  async read(key) {
    console.log(`${NAME} reads ${key}`)
    return readFile(join(DATABASE, key), 'utf8').catch((error) =>
      error.code === 'ENOENT' ? '' : Promise.reject(error),
    )
  },
  /**
   * @param {string} key
   * @param {string} value
   */
  async write(key, value) {
    const draft = join(DATABASE, `.${randomUUID()}`)
    await writeFile(draft, value)
    await rename(draft, join(DATABASE, key))
  },
}

// Only members with this role own keys. The cluster can also have agents, scripts and other services.
const tags = { role: 'cache' }
const cluster = await Cluster.create({
  nodeName: NAME,
  tags,
  bind: `${HOST}:${CLUSTER_PORT}`,
  seeds: SEEDS?.split(','),
  ready: false,
})

/** Promises, so that concurrent requests share one read, and an invalidation also discards a read in flight. */
const entries = new Map()

/** @param {string} key */
function load(key) {
  if (!entries.has(key)) {
    if (entries.size >= MAX_ENTRIES) entries.delete(entries.keys().next().value)
    const entry = database.read(key)
    entry.catch(() => entries.delete(key))
    entries.set(key, entry)
  }
  return entries.get(key)
}

// The handler serves any key, even if this member sees another owner. So requests never loop.
cluster.subscribe('get', (message) => load(message.text()))
cluster.subscribe('forget', (message) => entries.delete(message.text()))
cluster.on('user-event', (event) => event.name === 'invalidate' && entries.delete(event.text()))
cluster.on('owners-changed', () => {
  const { name } = cluster.localMember()
  for (const key of entries.keys()) if (cluster.owner(key, { tags })?.name !== name) entries.delete(key)
})

// An invalidation may have been missed, for any key. The exception is the join of a member that has not written
// yet. After a failure, a join can also be the end of a network partition.
let followsFailure = false
cluster.on('resync', ({ causes, members }) => {
  const mayHaveWritten = cluster
    .members({ tags, ready: true })
    .some(({ name }) => members?.includes(name) ?? true)
  if (mayHaveWritten || followsFailure || causes.some((cause) => cause !== 'member-join')) entries.clear()
  followsFailure = causes.includes('member-failed')
})

/** @param {string} key */
async function get(key) {
  try {
    return (await cluster.request(cluster.owner(key, { tags }), 'get', key, { timeout: 2_000 })).text()
  } catch {
    return database.read(key) // The owner is unreachable, and no other member has taken over yet.
  }
}

/**
 * @param {string} key
 * @param {string} value
 */
async function put(key, value) {
  await database.write(key, value)
  // Unlike publish(), a user event also reaches members that are partitioned right now.
  await cluster.userEvent('invalidate', key)
  // The client's next read can overtake that event, so wait until the owner has dropped the key.
  try {
    await cluster.request(cluster.owner(key, { tags }), 'forget', key, { timeout: 1_000 })
  } catch {
    // The write has succeeded, and the event follows when the owner responds again.
  }
}

const server = createServer(async (request, response) => {
  const [, key, query] = /^\/([\w-]{1,100})(?:\?(.*))?$/.exec(request.url ?? '') ?? []
  if (key === undefined) return response.writeHead(404).end()
  try {
    response.setHeader('content-type', 'text/plain; charset=utf-8')
    response.end(
      await (request.method === 'PUT' ? put(key, new URLSearchParams(query).get('value') ?? '') : get(key)),
    )
  } catch (error) {
    response.writeHead(503).end(String(error))
  }
})

handleSignals(cluster, { server })
await once(server.listen(Number(PORT), HOST), 'listening')
await cluster.warmUp({ tags })
await cluster.setReady()
console.log(`${NAME} is ready at http://${HOST}:${PORT}`)
