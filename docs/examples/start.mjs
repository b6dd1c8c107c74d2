/**
 * The demo of `npm start`: three members on this machine find each other, send an event, and send a request to the owner of a key.
 * That owner then crashes, another member takes its key, and it comes back. A page shows them meanwhile.
 * With `--join ADDRESS`, one member joins a cluster of yours instead, such as one of Serf agents.
 *
 *     npm start -- [--for SECONDS] [--join ADDRESS [--bind IP[:PORT]] [--name NAME] [--trusted-network]]
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Cluster, handleSignals, isFolkmootError } from 'folkmoot'
import { dashboard } from 'folkmoot/dashboard'

/** Among anna, bert and cleo, this key belongs to cleo. */
const KEY = 'user:1'
const tags = { role: 'demo' }
const startedAt = performance.now()
const flags = readFlags()

function readFlags() {
  /** @type {{ type: 'string' }} */
  const text = { type: 'string' }
  try {
    const { values } = parseArgs({
      options: { for: text, join: text, bind: text, name: text, 'trusted-network': { type: 'boolean' } },
    })
    if (values.for === undefined || Number(values.for) > 0) return values
    console.error(`--for ${values.for}: must be a number of seconds above 0`)
  } catch (error) {
    console.error(error instanceof Error ? error.message : error)
  }
  console.error(
    'Usage: npm start -- [--for SECONDS] [--join ADDRESS [--bind IP[:PORT]] [--name NAME] [--trusted-network]]',
  )
  process.exit(1)
}

/**
 * @param {string} source
 * @param {string} text
 */
function print(source, text) {
  const seconds = ((performance.now() - startedAt) / 1000).toFixed(1)
  console.log(`${seconds.padStart(6)} s  ${source.padEnd(8)}  ${text}`)
}

/**
 * A member that prints what it learns about the others.
 *
 * @param {string} nodeName
 * @param {import('folkmoot').ClusterOptions} options
 */
async function startMember(nodeName, options) {
  const cluster = await Cluster.create({ nodeName, tags, ...options })
  /** @param {import('folkmoot').MemberEvent} event */
  function printMembers({ type, members }) {
    for (const { name } of members) if (name !== nodeName) print(nodeName, `${type.padEnd(13)} ${name}`)
  }
  cluster.on('member-join', printMembers)
  cluster.on('member-leave', printMembers)
  cluster.on('member-failed', printMembers)
  cluster.on('user-event', (event) => print(nodeName, `user-event    ${event.name}: ${event.text()}`))
  cluster.subscribe('owner', (message) => `${nodeName} owns the key "${message.text()}"`)
  return cluster
}

/**
 * Sends a request to the member that owns the key.
 *
 * @param {Cluster} cluster
 * @param {string} key
 */
async function showOwner(cluster, key) {
  const reply = await cluster.requestOwner(key, 'owner', key, { tags })
  print(cluster.localMember().name, `request       ${reply.text()}`)
}

const ending = new AbortController()
/**
 * Sleeps until the time is over or the demo ends.
 *
 * @param {number} ms
 */
const pause = (ms) => sleep(ms, undefined, { signal: ending.signal }).catch(() => {})

async function showThreeMembers() {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGBREAK']) process.once(signal, () => ending.abort())
  if (flags.for !== undefined) setTimeout(() => ending.abort(), Number(flags.for) * 1000).unref()

  /** @type {import('folkmoot').ClusterOptions} */
  const local = { profile: 'local', bind: '127.0.0.1:0' }
  const anna = await startMember('anna', local)
  const server = createServer(dashboard(anna, { open: true })).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = server.address()
  if (typeof address === 'object') print('', `see http://127.0.0.1:${address?.port}`)
  const seeds = [`127.0.0.1:${anna.localMember().port}`]
  const bert = await startMember('bert', { ...local, seeds })
  let cleo = await startMember('cleo', { ...local, seeds })
  await Promise.race([anna.waitFor({ tags, status: 'alive' }, 3), pause(2 ** 31 - 1)])

  await pause(1000)
  if (!ending.signal.aborted) await bert.userEvent('greeting', 'hello')
  await pause(1000)
  if (!ending.signal.aborted) {
    await showOwner(anna, KEY)
    await pause(1000)
    print('', 'cleo ends without a leave, as in a crash')
    await cleo.shutdown()
    await Promise.race([anna.waitFor({ tags, status: 'failed' }, 1), pause(60_000)])
    if (!ending.signal.aborted) await showOwner(anna, KEY)
    await pause(1000)
    print('', 'cleo starts again')
    cleo = await startMember('cleo', { ...local, seeds })
    await pause(2000)
    if (!ending.signal.aborted) print('', 'Press Ctrl-C to leave')
  }
  await pause(2 ** 31 - 1)

  print('', 'leaving')
  for (const cluster of [cleo, bert]) {
    await cluster.leave()
    await cluster.shutdown()
  }
  await handleSignals(anna, { server, signals: [], drain: false }).close()
}

/** @param {string} seed */
async function joinCluster(seed) {
  const cluster = await startMember(flags.name ?? 'newcomer', {
    bind: flags.bind ?? '127.0.0.1:0',
    trustedNetwork: flags['trusted-network'],
  })
  const { close } = handleSignals(cluster)
  if (flags.for !== undefined) setTimeout(close, Number(flags.for) * 1000).unref()
  await cluster.join([seed])
  print(cluster.localMember().name, `joined ${seed}`)
}

try {
  await (flags.join === undefined ? showThreeMembers() : joinCluster(flags.join))
} catch (error) {
  if (!isFolkmootError(error)) throw error
  console.error(`${error.code}: ${error.message}`)
  process.exit(1)
}
