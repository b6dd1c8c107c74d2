/** A simulated cluster of Socket.IO servers for one test. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import type { Cluster } from 'folkmoot'
import { type SimulatedProcess, simulate } from 'folkmoot/simulator'
import type { AdapterOptions } from 'folkmoot/socket.io'
import type { Server } from 'socket.io'
import { Client, closeServer, startServer } from './web.ts'

export interface Web {
  readonly node: SimulatedProcess
  readonly io: Server
  readonly client: Client
}

/** A process for each of the options, with a server and a client. `add()` starts a further one. */
export async function start(t: TestContext, ...options: AdapterOptions[]) {
  const warnings: string[] = []
  const quiet = () => undefined
  const logger = { debug: quiet, info: quiet, warn: (line: string) => warnings.push(line), error: quiet }
  const webs: Web[] = []
  let next: AdapterOptions
  const program = async (cluster: Cluster, node: SimulatedProcess) => {
    if (next.tags !== undefined && !next.emitOnly) await cluster.setTags(next.tags)
    const io = await startServer(cluster, next)
    io.on('connection', (socket) => socket.join(socket.handshake.auth.rooms))
    webs.push({ node, io, client: new Client(io) })
  }
  const sim = await simulate({ nodes: 0, options: { logger }, program })
  t.after(() => sim.end())
  const add = async (adapterOptions: AdapterOptions = {}) => {
    const { length } = webs
    next = adapterOptions
    await sim.start(1)
    await sim.until(() => webs.length > length)
    await sim.advance('1s')
    return webs[length]
  }
  for (const one of options) await add(one)
  const others = ({ node }: Web) => sim.nodes.filter((other) => other !== node && other.isUp)
  const failureOf = async (web: Web) => {
    const isFailed = ({ cluster }: SimulatedProcess) => cluster.member(web.node.name)?.status !== 'alive'
    await sim.until(() => others(web).every(isFailed))
  }
  const cutOff = (web: Web) => {
    sim.partition([web.node], others(web))
    return failureOf(web)
  }
  let paused: Web | undefined
  const pause = (web: Web) => {
    paused = web
    web.node.pause()
    return failureOf(web)
  }
  const stop = async ({ node, io }: Web) => {
    const { how } = await sim.settled(node.cluster.drain({ until: () => closeServer(io) }))
    assert.notEqual(how, 'failed')
    node.kill()
  }
  /** Ends a partition or a pause. */
  const heal = async () => {
    sim.heal()
    paused?.node.resume()
    paused = undefined
    const running = sim.nodes.filter(({ isUp }) => isUp)
    await sim.until(() =>
      running.every(({ cluster }) => cluster.members({ status: 'alive' }).length === running.length),
    )
    await sim.advance('5s')
  }
  const losses = () => warnings.filter((line) => line.includes('the clients must reconnect')).length
  return { sim, webs, add, cutOff, pause, stop, heal, losses, warnings }
}
