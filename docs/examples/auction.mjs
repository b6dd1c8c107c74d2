/** Auctions with live bids. Start it with `node run.mjs auction`, and set DATABASE_URL to store them. */
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { unescape as decode } from 'node:querystring'
import { json } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { Cluster, handleSignals, RequestFailed } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { postgres } from 'folkmoot/postgres'

/**
 * @typedef {object} Bid
 * @property {string} bidder
 * @property {number} amount
 * @property {string} [bidderId] Two bidders can have one name. A real application takes both from its sign-in.
 */

/**
 * @typedef {object} Auction
 * @property {'new' | 'open' | 'ended'} status
 * @property {string} item
 * @property {Date | undefined} endsAt
 * @property {Bid[]} bids The highest bid comes first.
 */

/** Each change writes and sends the whole state, so an auction keeps only its highest bids. */
const MAX_BIDS = 20
const MAX_AMOUNT = 1_000_000_000
const MAX_DURATION_SECONDS = 7 * 24 * 60 * 60
const MAX_TEXT_LENGTH = 60
const MAX_BODY_BYTES = 1_000
const MAX_ID_BYTES = 100
const HEARTBEAT_INTERVAL_MS = 3_000
const VIEWPORT = '<meta name="viewport" content="width=device-width">'
const ROUTE = /^\/auctions\/(?<encodedId>[^/]+)(?<action>\/bids|\/events)?$/

const { NAME, HOST, PORT, CLUSTER_PORT, SEEDS, DATABASE_URL } = process.env
const page = readFileSync(new URL('auction.html', import.meta.url))

// The package `pg` is needed only with a database. Give your own queries another pool.
const pool = DATABASE_URL ? new (await import('pg')).Pool({ connectionString: DATABASE_URL }) : undefined

const cluster = await Cluster.create({
  nodeName: NAME,
  bind: `${HOST}:${CLUSTER_PORT}`,
  seeds: SEEDS?.split(','),
  ready: false,
})

/**
 * An error of a method reaches its caller with its `code` and its `data`.
 *
 * @param {string} message
 * @param {{ minimum?: number }} data
 */
const refusal = (message, data = {}) => Object.assign(new Error(message), { code: 'REFUSED', data })

/** @param {Auction} auction */
const isTimeUp = (auction) => Date.now() >= Number(auction.endsAt)

/** @param {Bid} a @param {Bid} b */
const isSameBid = (a, b) => a.bidderId !== undefined && a.bidderId === b.bidderId && a.amount === b.amount

const auctions = objects(cluster, 'auctions', {
  storage: pool && postgres(pool, { schema: 'folkmoot' }).storage,
  initial: /** @type {Auction} */ ({ status: 'new', item: '', endsAt: undefined, bids: [] }),
  methods: {
    /** @param {string} item @param {Date} endsAt */
    start(auction, item, endsAt) {
      auction.status = 'open'
      auction.item = item
      auction.endsAt = endsAt
    },
    /** @param {Bid} bid */
    bid(auction, bid) {
      // A bidder who has got no response sends the bid again.
      if (auction.bids.some((known) => isSameBid(known, bid))) return auction
      // An alarm can be late, so the status alone does not decide.
      if (auction.status !== 'open' || isTimeUp(auction)) throw refusal('This auction is not open.')
      const minimum = (auction.bids[0]?.amount ?? 0) + 1
      if (bid.amount < minimum) throw refusal(`Bid at least ${minimum}.`, { minimum })
      auction.bids = [bid, ...auction.bids].slice(0, MAX_BIDS)
      return auction
    },
    read: (auction) => auction,
  },
  alarmAt: (auction) => (auction.status === 'open' ? auction.endsAt : undefined),
  alarm(auction) {
    if (isTimeUp(auction)) auction.status = 'ended'
  },
})

/**
 * Sends the auction as a server-sent event, and again after each change.
 *
 * @param {string} id
 * @param {import('node:http').ServerResponse} response
 */
async function follow(id, response) {
  const closed = new AbortController()
  response.on('close', () => closed.abort())
  async function* events() {
    // The countdown uses the time of the server, since the clock of a browser can be wrong.
    for await (const auction of auctions.watch(id, { signal: closed.signal }).read())
      yield `data: ${JSON.stringify({ ...auction, now: new Date() })}\n\n`
  }
  response.writeHead(200, { 'content-type': 'text/event-stream', 'x-accel-buffering': 'no' })
  const heartbeat = setInterval(() => {
    if (!response.writableEnded && !response.writableNeedDrain) response.write('event: heartbeat\ndata:\n\n')
  }, HEARTBEAT_INTERVAL_MS)
  // After a failure, the connection closes, and the page reconnects.
  await pipeline(events, response).catch((error) => {
    if (error.code !== 'ERR_STREAM_PREMATURE_CLOSE') console.error(`${NAME}:`, error)
  })
  clearInterval(heartbeat)
}

/** @param {string} message */
const invalid = (message) => Object.assign(new Error(message), { code: 'INVALID' })

/** @param {import('node:http').IncomingMessage} request @returns {Promise<Record<string, unknown>>} */
async function readBody(request) {
  const hasValidLength = Number(request.headers['content-length']) <= MAX_BODY_BYTES
  const body = hasValidLength ? await json(request).catch(() => undefined) : undefined
  if (typeof body === 'object' && body !== null) return { ...body }
  throw invalid(`The body must be a JSON object of up to ${MAX_BODY_BYTES} bytes.`)
}

/** @param {unknown} value @param {string} name */
function validText(value, name) {
  const isText = typeof value === 'string' && value.trim() !== '' && !/[\p{Cc}\p{Cs}]/u.test(value)
  if (isText && value.length <= MAX_TEXT_LENGTH) return value
  throw invalid(`The ${name} must be a line of 1 to ${MAX_TEXT_LENGTH} characters.`)
}

/** @param {unknown} value @param {string} name @param {number} max */
function validInteger(value, name, max) {
  if (typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= max) return value
  throw invalid(`The ${name} must be an integer from 1 to ${max}.`)
}

/**
 * An ID does not begin with a dot, since a browser removes `.` and `..` from a path.
 *
 * @param {string} id
 */
const isValidId = (id) => /^(?!\.)[\p{L}\p{M}\p{N}_.-]+$/u.test(id) && Buffer.byteLength(id) <= MAX_ID_BYTES

/** @param {import('node:http').ServerResponse} response @param {number} status @param {object} body */
function send(response, status, body) {
  response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
}

/** @param {import('node:http').ServerResponse} response @param {string | null} id */
function sendPage(response, id) {
  response.setHeader('content-type', 'text/html; charset=utf-8')
  if (id === null || isValidId(id.normalize())) response.end(page)
  else response.writeHead(404).end(`${VIEWPORT}This link names no auction.`)
}

/**
 * Always makes a new ID. Without a database, a running auction looks new while its holder is away.
 *
 * @param {Record<string, unknown>} body
 */
async function start({ item, seconds }) {
  const id = randomUUID()
  const endsAt = new Date(Date.now() + validInteger(seconds, 'seconds', MAX_DURATION_SECONDS) * 1_000)
  await auctions.get(id).start(validText(item, 'item'), endsAt)
  return { id }
}

/**
 * @param {import('node:http').IncomingMessage} request
 * @param {import('node:http').ServerResponse} response
 */
async function respond(request, response) {
  const [path, ...query] = String(request.url).split('?')
  if (path === '/') return sendPage(response, new URLSearchParams(query.join('?')).get('id'))
  if (path === '/auctions' && request.method === 'POST')
    return send(response, 200, await start(await readBody(request)))
  const { encodedId = '', action = '/' } = ROUTE.exec(path)?.groups ?? {}
  const id = decode(encodedId).normalize()

  switch (isValidId(id) && `${request.method} ${action}`) {
    case 'GET /':
      return send(response, 200, await auctions.get(id).read())
    case 'GET /events':
      return follow(id, response)
    case 'POST /bids': {
      const { bidder, amount, bidderId } = await readBody(request)
      /** @type {Bid} */
      const bid = { bidder: validText(bidder, 'bidder'), amount: validInteger(amount, 'amount', MAX_AMOUNT) }
      if (bidderId !== undefined) bid.bidderId = validText(bidderId, 'bidderId')
      return send(response, 200, await auctions.get(id).bid(bid))
    }
    default:
      return send(response, 404, { message: 'There is no such route.' })
  }
}

const server = createServer((request, response) => {
  respond(request, response).catch((error) => {
    if (error.code === 'INVALID') return send(response, 400, { message: error.message })
    if (error.code === 'REFUSED') return send(response, 409, { message: error.message, ...error.data })
    // Other errors describe the service, so only the log gets them.
    console.error(`${NAME}:`, error)
    if (!(error instanceof RequestFailed)) return send(response, 500, { message: 'The server has failed.' })
    // The call may have run, but a repeated bid counts once, and nobody has the ID of an unconfirmed start.
    send(response, 503, { message: 'This is not confirmed. You can safely try again.' })
  })
})

handleSignals(cluster, {
  server,
  isEndless: ({ url = '' }) => url.split('?')[0].endsWith('/events'),
  ended: () => pool?.end(),
})
await cluster.warmUp()
await cluster.setReady()
server.listen(Number(PORT), HOST, () => console.log(`${NAME} is ready`))
