/** A complete service with Fastify and PostgreSQL. See the guide "Deployment". */
import Fastify from 'fastify'
import { Cluster, handleSignals, RequestFailed } from 'folkmoot'
import { health } from 'folkmoot/dashboard'
import { registerMetrics } from 'folkmoot/metrics/prometheus'
import { objects } from 'folkmoot/objects'
import { postgres } from 'folkmoot/postgres'
import pg from 'pg'
import { Registry } from 'prom-client'

// Templates often turn a missing variable into an empty one.
const env = Object.fromEntries(Object.entries(process.env).filter(([, value]) => value !== ''))
const { ENVIRONMENT, SEEDS, NAME, ADVERTISE, DATABASE_URL } = env
const { BIND = '[::]:7946', DIRECT_PORT = '7947', HOST = '::', PORT = '8080', DRAIN_DELAY_MS = '5000' } = env
if (!ENVIRONMENT || !SEEDS) throw new Error('Set ENVIRONMENT and SEEDS')

// 1. Start the member. It gets no work until setReady().
const app = Fastify({ logger: true })
const tags = { role: 'web' }
const cluster = await Cluster.create({
  nodeName: NAME,
  tags,
  label: `web.${ENVIRONMENT}`,
  seeds: SEEDS.split(','),
  bind: BIND,
  advertise: ADVERTISE,
  // Busy links move to this second port. A firewall can admit it only if it is fixed.
  directPort: Number(DIRECT_PORT),
  ready: false,
  logger: app.log,
})
// A refused join ends the process, which stops a bad rollout.
await cluster.waitForJoin()

// 2. Keep each user in a stored object. The storage has a pool of its own, apart from that of your queries.
// Without a URL, pg reads PGHOST and its other variables.
const pool = new pg.Pool({ connectionString: DATABASE_URL })
const { storage } = postgres(pool, { schema: 'folkmoot' })
app.addHook('onClose', () => pool.end())

const users = objects(cluster, 'users', {
  tags,
  storage,
  initial: { profile: {} },
  methods: {
    read: (user) => user.profile,
    /** @param {object} profile */
    replace: (user, profile) => (user.profile = profile),
  },
  // A read is repeated if its holder crashes.
  idempotent: ['read'],
})

// 3. Serve the users. The schemas check the input, since methods do not.
const schema = {
  params: { type: 'object', properties: { id: { type: 'string', pattern: '^[\\w-]{1,100}$' } } },
}
/** @typedef {import('fastify').FastifyRequest<{ Params: { id: string }, Body: Record<string, unknown> }>} UserRequest */

/** @param {UserRequest} request */
const getUser = ({ params }) => users.get(params.id).read()
/** @param {UserRequest} request */
const putUser = ({ params, body }) => users.get(params.id).replace(body)

app.get('/users/:id', { schema }, getUser)
app.put('/users/:id', { schema: { ...schema, body: { type: 'object' } } }, putUser)

// Only Fastify's refusals of a request are meant for the client. Other errors can name members and the database.
app.setErrorHandler((/** @type {import('fastify').FastifyError} */ error, request, reply) => {
  if (error.statusCode !== undefined && error.statusCode < 500) return reply.send(error)
  request.log.error(error)
  if (error instanceof RequestFailed) return reply.code(503).send({ message: 'Try again later' })
  return reply.code(500).send({ message: 'Internal error' })
})

// 4. Serve health checks and metrics.
const checks = health(cluster)
for (const path of ['/healthz', '/readyz'])
  app.get(path, { logLevel: 'warn' }, (request, reply) => checks(request.raw, reply.hijack().raw))

const registry = new Registry()
await registerMetrics(cluster, registry)
app.get('/metrics', { logLevel: 'warn' }, async (_request, reply) =>
  reply.type(registry.contentType).send(await registry.metrics()),
)

// 5. Listen. On SIGTERM, give the load balancer time to notice, and then close the server.
await app.listen({ host: HOST, port: Number(PORT) })
// Your onClose hooks run after the last handler has returned.
handleSignals(cluster, { server: app.server, closeDelay: Number(DRAIN_DELAY_MS), ended: () => app.close() })

// 6. Warm up the links to the other instances, and then take work.
await cluster.warmUp({ tags })
await cluster.setReady()
process.send?.('ready') // for PM2
app.log.info(`${cluster.localMember().name} is ready`)
