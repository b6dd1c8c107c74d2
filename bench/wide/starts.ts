/** The rows with short processes: commands, imports, a first request and the simulator. Node's own start counts. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { LIBRARY, PackedCluster, packedCommand } from '../../test/support/measured/packed.ts'
import { HOST, startBroker } from '../../test/support/processes/brokers.ts'
import { kill } from '../../test/support/processes/child-process.ts'
import { cpuOf } from '../../test/support/processes/process-cost.ts'
import { previousLibrary } from '../messaging/system.ts'
import type { SystemName } from './program.ts'
import type { Peer } from './rows.ts'
import { type Agent, spawnAgent } from './systems/agents.ts'
import type { Sample } from './table.ts'
import { KEY } from './values.ts'

export interface StartRow {
  name: string
  group: 'starts'
  peers: readonly Peer[]
  sample(system: SystemName, servers: Servers): Promise<Sample>
}

const RUNS_PER_SAMPLE = 2
/** The command `keys` needs a token. */
const RPC_TOKEN = 'token'
const NATS_CLIENT = import.meta.resolve('@nats-io/transport-node')
const COMMANDS = [
  'members',
  'members -format=json',
  'info',
  'event deploy 1.2.3',
  'query -timeout=20ms load',
  'tags -set a=b',
  'rtt one',
  'keys -list',
  'join',
  'force-leave two',
  'reachability',
]

const libraryOf = (system: SystemName) => (system === 'previous' ? new URL(previousLibrary()) : LIBRARY)
const moduleOf = (system: SystemName, name: string) => new URL(`${name}.js`, libraryOf(system)).href
const commandOf = (system: SystemName) =>
  system === 'Serf-agent' ? ['serf'] : packedCommand(libraryOf(system))

async function startAgent(system: SystemName, flags: readonly string[] = []): Promise<Agent> {
  const agent = await spawnAgent(commandOf(system), 'one', flags)
  while (agent.child.exitCode === null) {
    const socket = connect(agent.rpcPort, HOST)
    try {
      await once(socket, 'connect')
      return agent
    } catch {
      await sleep(5)
    } finally {
      socket.destroy()
    }
  }
  throw new Error(`the agent of ${system} has exited`)
}

/** What the short processes talk to. Each starts at its first use. */
export class Servers {
  readonly #stops: (() => Promise<unknown>)[] = []
  #agent: Agent | undefined
  #brokerPort: Promise<number> | undefined
  #seedPort: Promise<number> | undefined

  /** All commands use the same agent, so that only the command differs. */
  async agent(system: SystemName): Promise<Agent> {
    if (this.#agent !== undefined) return this.#agent
    const folder = await mkdtemp(join(tmpdir(), 'folkmoot-bench-'))
    this.#stops.push(() => rm(folder, { recursive: true }))
    const file = join(folder, 'agent.json')
    await writeFile(file, JSON.stringify({ rpc_auth: RPC_TOKEN }))
    const agent = await startAgent(system, [`-config-file=${file}`])
    this.#stops.push(() => kill(agent.child))
    this.#agent = agent
    return agent
  }

  /** The port of the broker, or of a member that responds to the topic `echo`. */
  portOf(system: SystemName): Promise<number> {
    if (system === 'NATS') {
      this.#brokerPort ??= this.#startNats()
      return this.#brokerPort
    }
    this.#seedPort ??= this.#startSeed()
    return this.#seedPort
  }

  async stop(): Promise<void> {
    await Promise.all(this.#stops.map((stop) => stop()))
  }

  async #startNats(): Promise<number> {
    const { child, port } = await startBroker('NATS+TLS')
    this.#stops.push(() => kill(child))
    return port
  }

  async #startSeed(): Promise<number> {
    const seed = await PackedCluster.create({ nodeName: 'seed', bind: `${HOST}:0`, encryptionKeys: [KEY] })
    this.#stops.push(() => seed.shutdown())
    seed.subscribe('echo', (message) => message.text())
    return seed.localMember().port
  }
}

/** Bash's `times` reports its own CPU time and that of its children, in milliseconds. */
async function timed(command: readonly string[], runs = RUNS_PER_SAMPLE): Promise<Sample> {
  const script = `times; for ((i = 0; i < ${runs}; i++)); do "$@" >/dev/null || exit; done; times`
  const startedAt = performance.now()
  const { stdout } = await promisify(execFile)('bash', ['--norc', '-c', script, 'bash', ...command])
  const elapsed = ((performance.now() - startedAt) * 1e3) / runs
  const [, before, , after] = stdout.split('\n').map(secondsOf)
  return { cpu: ((after - before) * 1e6) / runs, elapsed }
}

/** The sum of a line such as `0m0.030s 0m0.008s`. */
function secondsOf(line: string): number {
  const times = [...line.replaceAll(',', '.').matchAll(/(\d+)m([\d.]+)s/g)]
  return times.reduce((sum, [, minutes, seconds]) => sum + 60 * Number(minutes) + Number(seconds), 0)
}

const program = (code: string) =>
  timed([process.execPath, '--input-type=module', '-e', `${code}\nprocess.exit(0)`])

async function agentStart(system: SystemName): Promise<Sample> {
  const startedAt = performance.now()
  const { child } = await startAgent(system)
  const sample = { cpu: cpuOf(child.pid ?? 0), elapsed: (performance.now() - startedAt) * 1e3 }
  await kill(child)
  return sample
}

async function remoteCommand(line: string, system: SystemName, servers: Servers): Promise<Sample> {
  const { port, rpcPort } = await servers.agent(system)
  const [name, ...args] = line === 'join' ? [line, `${HOST}:${port}`] : line.split(' ')
  // This command waits for several seconds.
  const runs = name === 'reachability' ? 1 : RUNS_PER_SAMPLE
  const flags = [`-rpc-addr=${HOST}:${rpcPort}`, `-rpc-auth=${RPC_TOKEN}`]
  return timed([...commandOf(system), name, ...flags, ...args], runs)
}

async function firstRequest(system: SystemName, servers: Servers): Promise<Sample> {
  const address = `${HOST}:${await servers.portOf(system)}`
  if (system === 'NATS')
    return program(`import { connect } from '${NATS_CLIENT}'
      const connection = await connect({ servers: '${address}', tls: { rejectUnauthorized: false } })
      connection.publish('echo', 'hi')
      await connection.flush()`)
  return program(`import { Cluster } from '${moduleOf(system, 'index')}'
    const options = { bind: '${HOST}:0', seeds: ['${address}'], encryptionKeys: ['${KEY}'] }
    const cluster = await Cluster.create({ ...options, nodeName: 'n' + process.pid })
    await cluster.waitForJoin()
    await cluster.request('seed', 'echo', 'hi')`)
}

function simulation(system: SystemName): Promise<Sample> {
  return program(`import { simulate } from '${moduleOf(system, 'simulator')}'
    const program = (cluster) => void cluster.subscribe('echo', (message) => message.text())
    const sim = await simulate({ nodes: 5, options: { encryptionKeys: ['${KEY}'] }, program })
    for (let i = 0; i < 1000; i++)
      await sim.settled(sim.nodes[0].cluster.requestOwner('key' + i, 'echo', 'hi', { tags: {} }))
    await sim.advance('10m')`)
}

function importing(name: string): StartRow['sample'] {
  return (system) => program(`import '${system === 'NATS' ? NATS_CLIENT : moduleOf(system, name)}'`)
}

function row(name: string, peers: Peer[], sample: StartRow['sample']): StartRow {
  return { name, group: 'starts', peers, sample }
}

export const START_ROWS: readonly StartRow[] = [
  row('command: agent, until it listens', ['Serf-agent'], agentStart),
  ...['version', 'keygen'].map((name) =>
    row(`command: ${name}`, ['Serf-agent'], (system) => timed([...commandOf(system), name])),
  ),
  row('command: version, beside an empty program', ['node'], (system) =>
    timed(system === 'node' ? [process.execPath, '-e', '0'] : [...commandOf(system), 'version']),
  ),
  ...COMMANDS.map((line) =>
    row(`command: ${line}`, ['Serf-agent'], (system, servers) => remoteCommand(line, system, servers)),
  ),
  row('an empty module, for reference', [], () => program('')),
  row("import 'folkmoot'", ['NATS'], importing('index')),
  row("import 'folkmoot/client'", ['NATS'], importing('client')),
  row('a process up to its first request', ['NATS'], firstRequest),
  row('simulator: 5 members, 1,000 requests and 10 minutes', [], simulation),
]
