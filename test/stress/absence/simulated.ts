/** Plays a case in the simulator. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { createServer } from 'node:http'
import type { Cluster } from 'folkmoot'
import type { SimulatedProcess } from 'folkmoot/simulator'
import { Server } from 'socket.io'
import { SeededRandom } from '../../../src/util/random.ts'
import { Client, closeServer } from '../../simulator/socket-io/web.ts'
import { type Case, INSTANCES, seedOf } from './cases.ts'
import type { Feature, Instance } from './feature.ts'
import { commonFeatures } from './features/index.ts'
import { type Listeners, socketIo, type Web } from './features/socket-io.ts'
import type { Line } from './history.ts'
import type { Library } from './library.ts'
import { type Launch, perform, type Stage } from './script.ts'
import { Service } from './service.ts'
import type { Row } from './verdict.ts'

class Visitor extends Client {
  user: Listeners | undefined

  override write(packet: string): void {
    if (packet.startsWith('0')) this.user?.onConnect(JSON.parse(packet.slice(1)).sid)
    if (packet.startsWith('2')) this.user?.onNews(JSON.parse(packet.slice(1))[1])
  }
}

async function startWeb({ cluster, library }: Instance<never>): Promise<Web> {
  const io = new Server(createServer(), { adapter: await library.createAdapter(cluster), serveClient: false })
  return {
    io,
    connect(listeners) {
      const visitor = Object.assign(new Visitor(io), { user: listeners }).once('close', listeners.onClose)
      return () => visitor.close()
    },
    close: () => closeServer(io),
  }
}

export function simulatedFeatures(library: Library): Feature[] {
  const storage = library.memoryStorage()
  return [...commonFeatures(() => storage), socketIo('Socket.IO', startWeb)]
}

/** Adds the history to `lines`. */
export async function simulateCase(library: Library, played: Case, lines: Line[] = []): Promise<Row[]> {
  const features = simulatedFeatures(library)
  const write = (line: Line) => void lines.push(line)
  const services: Service[] = []
  /** The timers of a command must belong to its process. */
  const inProcess: (<Value>(run: () => Value) => Value)[] = []
  let launch: Launch
  let ready: Promise<void> | undefined
  const program = (cluster: Cluster) => {
    services[launch.host] = new Service({ ...launch, cluster, library, write })
    inProcess[launch.host] = AsyncLocalStorage.snapshot()
    ready = services[launch.host].start(features)
  }
  const seed = seedOf(played)
  const sim = await library.simulate({
    seed,
    nodes: 0,
    pool: 'apart',
    isLight: true,
    options: { ready: false },
    program,
  })
  let away: SimulatedProcess[] = []

  const stage: Stage = {
    features,
    write,
    read: () => lines,
    async start(next) {
      launch = next
      const old = sim.nodes.at(next.host)
      const options = { seeds: sim.nodes.filter((node) => node !== old).map(({ address }) => address) }
      const started = old?.restart(options) ?? sim.start(1, options)
      // A new host is added at once, and must be separated before its first packet.
      if (away.length > 0) sim.partition(away)
      await started
      await sim.settled(Promise.resolve(ready))
    },
    tell: (host, command) => sim.settled(Promise.resolve(inProcess[host](() => services[host][command]()))),
    kill: (host) => sim.nodes[host].kill(),
    async pause(host) {
      sim.nodes[host].pause()
      return () => sim.nodes[host].resume()
    },
    separate(hosts) {
      away = hosts.map((host) => sim.nodes[host])
      sim.partition(away)
      return () => {
        away = []
        sim.heal()
      }
    },
    wait: (milliseconds) => sim.advance(milliseconds),
    async meet(hosts) {
      await sim.until(() => hosts.every((host) => services[host].listed() === INSTANCES))
    },
  }
  try {
    return await perform(stage, played, new SeededRandom(seed))
  } finally {
    await sim.end()
  }
}
