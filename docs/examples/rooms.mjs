/**
 * Rooms whose state lives in the memory of their owner, and moves when the owner changes. Start it
 * with `node run.mjs rooms`.
 *
 *     curl -X POST 'http://127.0.0.1:3001/lobby?text=hello'
 *     curl http://127.0.0.1:3002/lobby
 */
import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster, handleSignals } from 'folkmoot'

const { NAME, HOST, PORT, CLUSTER_PORT, SEEDS } = process.env
const MAX_MESSAGES = 1_000
const RETRY_FOR_MS = 15_000

const cluster = await Cluster.create({ nodeName: NAME, bind: `${HOST}:${CLUSTER_PORT}`, seeds: SEEDS.split(',') })
// The member has shut down by itself.
for (const event of ['fatal', 'conflict-lost'])
  cluster.on(event, (cause) => {
    console.error(event, cause)
    process.exit(1)
  })

const joined = cluster.waitForJoin()

/** The rooms that this member holds, and those that it is fetching. */
const rooms = new Map()
const fetching = new Map()

/** Members briefly disagree about an owner. A handler then rejects, and never forwards. */
const tryAgain = () => Object.assign(new Error('the room is moving'), { code: 'TRY_AGAIN' })
const isOwner = (member, name) => cluster.owner(name)?.name === member

cluster.subscribe('room', async (message) => {
  const { name, text } = message.json()
  await joined
  if (isOwner(NAME, name) && !rooms.has(name)) {
    if (!fetching.has(name)) fetching.set(name, fetchRoom(name).finally(() => fetching.delete(name)))
    await fetching.get(name)
  }
  const room = rooms.get(name)
  if (room === undefined || !isOwner(NAME, name)) throw tryAgain()
  if (text !== undefined) room.messages = [...room.messages, text].slice(-MAX_MESSAGES)
  return { owner: NAME, ...room }
})

/** State moves only in the response to `take`, so two members never hold the same copy. */
cluster.subscribe('take', (message) => {
  const name = message.text()
  if (!isOwner(message.source, name) || fetching.has(name)) throw tryAgain()
  const room = rooms.get(name) ?? null
  rooms.delete(name)
  return JSON.stringify(room)
})

/** Takes a room from its previous owner. It is new only if no live member has it. */
async function fetchRoom(name) {
  // `ready: undefined` includes draining members. The likeliest holder comes first.
  for (const member of cluster.owners(name, Infinity, { status: 'alive', ready: undefined })) {
    if (member.name === NAME) continue
    const reply = await cluster.request(member, 'take', name, { timeout: RETRY_FOR_MS }).catch(() => undefined)
    if (reply === undefined) throw tryAgain()
    const room = reply.json()
    if (room !== null) return rooms.set(name, room)
  }
  rooms.set(name, { messages: [] })
}

/** Sends a request to the owner. It is repeated only if it has certainly had no effect. */
async function askOwner(name, text) {
  for (const deadline = Date.now() + RETRY_FOR_MS; ; await sleep(50)) {
    try {
      return await cluster.request(cluster.owner(name), 'room', { name, text })
    } catch (error) {
      const hadNoEffect = error.mayHaveRun === false || error.cause?.code === 'TRY_AGAIN'
      if (!hadNoEffect || Date.now() > deadline || cluster.owner(name) === undefined) throw error
    }
  }
}

/** Makes the new owners fetch the rooms that this member no longer owns. */
async function handOver(name, room) {
  const { from } = await askOwner(name)
  // After a partition the owner has a copy of its own, which wins.
  if (from !== NAME && rooms.get(name) === room && !isOwner(NAME, name)) rooms.delete(name)
}

function handOverAll() {
  const moved = [...rooms].filter(([name]) => cluster.owner(name) !== undefined && !isOwner(NAME, name))
  return Promise.allSettled(moved.map(([name, room]) => handOver(name, room)))
}

cluster.on('owners-changed', handOverAll)

async function drain() {
  // The rooms do not wait for this, since a silent client can delay it until the deadline.
  const closed = new Promise((resolve) => server.close(resolve))
  // The last member of a cluster has nobody to hand over to.
  while (rooms.size + fetching.size > 0 && cluster.state === 'alive' && cluster.members({ ready: true }).length > 0)
    await Promise.all([handOverAll(), sleep(50)])
  await closed
}

const server = createServer(async (request, response) => {
  const [, name, query] = /^\/([\w-]{1,100})(?:\?(.*))?$/.exec(request.url) ?? []
  if (name === undefined) return response.writeHead(404).end()
  const text = request.method === 'POST' ? (new URLSearchParams(query).get('text') ?? '') : undefined
  const reply = await askOwner(name, text).catch((error) => error)
  if (!server.listening) response.setHeader('connection', 'close')
  if (reply instanceof Error) response.writeHead(503).end(reply.message)
  else response.setHeader('content-type', 'application/json').end(reply.payload)
})

await joined
handleSignals(cluster, { drain: { until: drain }, ended: () => server.closeAllConnections() })
server.listen(PORT, HOST, () => console.log(`${NAME} is ready at http://${HOST}:${PORT}`))
