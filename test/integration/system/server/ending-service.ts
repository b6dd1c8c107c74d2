/**
 * A service whose process must end, in the scene that its argument names. `/slow` responds after SIGUSR2,
 * and `/events` and `/feed` follow an iterator. It prints its ports.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster, handleSignals } from 'folkmoot'
import { dashboard, health } from '../../../../src/dashboard/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { plant } from '../../../support/faults/faults.ts'

const [scene] = process.argv.slice(2)
const faults = plant('web')
const create = (nodeName: string) =>
  Cluster.create({
    nodeName,
    bind: '127.0.0.1:0',
    threads: 'none',
    leavePropagateDelay: 0,
    deadNodeReclaimTime: 0,
    pushPullInterval: 1_000,
  })
const cluster = await create('web')
const released = once(process, 'SIGUSR2')

const server = createServer(async ({ url }, response) => {
  response.write('첫 ')
  if (url === '/slow') await released
  else for await (const message of cluster.messages('orders')) response.write(message.payload)
  response.end('complete')
})
server.on('upgrade', (_, socket) => socket.write('HTTP/1.1 101 Switching Protocols\r\n\r\n'))

/** As a pool that nobody closes does. */
const keepAlive = () => setInterval(() => undefined, 1_000)

const raise = (signal: NodeJS.Signals) => process.kill(process.pid, signal)
/** Unlike real signals, two of these are never merged or delayed. */
const receiveSigterm = () => process.emit('SIGTERM', 'SIGTERM')

function raiseAfter(ended: () => unknown): void {
  keepAlive()
  handleSignals(cluster, { server, ended })
}

async function ended(): Promise<void> {
  await sleep(50)
  console.log('saved')
}

async function untilReleased(): Promise<void> {
  console.log('waiting')
  await released
}

/** The second member gets no signal, and takes longer than the first. */
async function handleBoth(): Promise<void> {
  keepAlive()
  handleSignals(cluster, { server, isEndless: ({ url }) => url === '/feed', ended })
  const other = await create('other')
  const until = () => sleep(1_500).then(() => console.log('the other has drained'))
  handleSignals(other, { signals: [], drain: { until } })
}

function stayAfter(event: 'fatal' | 'conflict-lost'): void {
  cluster.once(event, () => console.log(`heard ${event}`))
  handleSignals(cluster, { server })
  process.on('SIGHUP', () => console.log(`running, and the member is ${cluster.state}`))
}

const SCENES: Record<string, () => unknown> = {
  'two members': handleBoth,

  'a slow drain'() {
    keepAlive()
    handleSignals(cluster, { server, drain: { until: untilReleased }, ended })
  },

  'a slow ended'() {
    keepAlive()
    handleSignals(cluster, { server, ended: () => untilReleased().then(ended) })
  },

  'a framework that sends SIGTERM again immediately'() {
    process.on('SIGTERM', function stop() {
      process.off('SIGTERM', stop)
      raise('SIGTERM')
    })
    return handleBoth()
  },

  'a duplicate of SIGTERM beside once()'() {
    handleSignals(cluster, { server, drain: false, ended: () => console.log('shut down') })
    process.once('SIGTERM', () => {
      const timer = keepAlive()
      void released.then(ended).finally(() => clearInterval(timer))
    })
    process.once('SIGHUP', () => [receiveSigterm(), receiveSigterm()])
  },

  'an ended that raises SIGTERM': () => raiseAfter(() => void raise('SIGTERM')),
  'an ended that raises SIGINT': () => raiseAfter(() => ended().then(() => raise('SIGINT'))),
  'an ended that raises SIGUSR2'() {
    process.removeAllListeners('SIGUSR2')
    raiseAfter(() => raise('SIGUSR2'))
  },

  'a duplicate of SIGTERM'() {
    // As after() of Next.js does, this work outlasts the shutdown.
    handleSignals(cluster, { server, drain: false, ended: () => void ended() })
    process.once('SIGHUP', () => [receiveSigterm(), receiveSigterm()])
  },

  'an exit after close()'() {
    const { close } = handleSignals(cluster, { server, signals: [], ended })
    process.once('SIGTERM', () => close().then(() => process.exit()))
  },

  async 'a hook of Fastify that awaits close()'() {
    const app = (await import('fastify')).default()
    const { close } = handleSignals(cluster, { server, ended: () => app.close() })
    app.addHook('onClose', ended).addHook('onClose', () => close())
    await app.ready()
  },

  'an ended that fails': () =>
    handleSignals(cluster, { server, ended: () => Promise.reject(new Error('고장')) }),

  'an ended that hangs'() {
    keepAlive()
    handleSignals(cluster, { server, ended: () => new Promise(() => undefined) })
  },

  'an ended that exits': () => handleSignals(cluster, { server, ended: () => process.exit() }),

  async 'a slow start'() {
    const started = new Promise<void>((ended) => handleSignals(cluster, { server, ended }))
    console.log('starting')
    await started
    await sleep(50)
  },

  'a late call'() {
    keepAlive()
    void eventually('the shutdown', () => cluster.state === 'shutdown').then(() =>
      handleSignals(cluster, { server, ended }),
    )
  },

  'add-ons that listen'() {
    health(cluster)
    dashboard(cluster, { token: 'a'.repeat(32) })
    cluster.events()
    keepAlive()
    handleSignals(cluster, { server })
  },

  'a listener of fatal': () => stayAfter('fatal'),
  'a listener of conflict-lost': () => stayAfter('conflict-lost'),

  'removed handlers'() {
    handleSignals(cluster, { server })()
    process.on('SIGHUP', () => console.log(`running, and the member is ${cluster.state}`))
  },
}

await SCENES[scene]()
process.on('SIGWINCH', () => {
  cluster.on('restarted', () => faults.inject('gossip', 'throw'))
  faults.inject('gossip', 'throw')
})
await once(server.listen(0, '127.0.0.1'), 'listening')
console.log(`port ${(server.address() as AddressInfo).port}`)
if (cluster.state === 'alive') console.log(`member 127.0.0.1:${cluster.localMember().port}`)
