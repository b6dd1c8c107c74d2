/** A Consul server or client agent, and what its HTTP interface and command line say. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '../eventually.ts'
import { freshIp } from '../networks/addresses.ts'
import { runServerTool, type Scope, Server } from './programs.ts'

export interface ConsulAgentOptions {
  name?: string
  /** Default `dc1`. */
  datacenter?: string
  /** Key of the gossip. */
  encrypt?: string
  /**
   * Address of a server that a client agent joins. Without one, this is the server of a
   * new datacenter.
   */
  join?: string
  /** Further settings of the configuration file. */
  settings?: Record<string, unknown>
  ip?: string
  /** The addresses of all servers of its datacenter, `ip` included. Default: it is the only one. */
  peers?: readonly string[]
}

export class ConsulAgent {
  readonly name: string
  readonly ip: string
  readonly url: string
  readonly server: Server

  private constructor(server: Server, name: string, ip: string) {
    this.server = server
    this.name = name
    this.ip = ip
    this.url = `http://${ip}:8500`
  }

  /** Starts one, and waits until it answers and the datacenter has a leader. */
  static async start(t: Scope, options: ConsulAgentOptions = {}): Promise<ConsulAgent> {
    const { datacenter = 'dc1', encrypt, join: seed, settings = {}, ip = freshIp(), peers = [ip] } = options
    const name = options.name ?? (seed === undefined ? 'server' : 'client')
    const seeds = seed === undefined ? peers.filter((peer) => peer !== ip) : [seed]
    const kind = [
      ...(seed === undefined ? ['-server', `-bootstrap-expect=${peers.length}`] : []),
      ...seeds.map((address) => `-retry-join=${address}`),
    ]
    const server = new Server(t, 'consul', (folder) => {
      const file = join(folder, 'config.json')
      const base = {
        datacenter,
        disable_update_check: true,
        performance: { raft_multiplier: 1 },
        ports: { grpc: -1 },
      }
      writeFileSync(file, JSON.stringify({ ...base, ...(encrypt !== undefined && { encrypt }), ...settings }))
      const addresses = [`-bind=${ip}`, `-client=${ip}`]
      return ['agent', ...kind, `-node=${name}`, ...addresses, `-data-dir=${folder}`, `-config-file=${file}`]
    })
    const agent = new ConsulAgent(server, name, ip)
    await agent.isReady()
    return agent
  }

  /** Starts a datacenter of three servers. Its leader comes last. */
  static async startThree(t: Scope): Promise<ConsulAgent[]> {
    const peers = [freshIp(), freshIp(), freshIp()]
    // A busy machine must not cause an election.
    const settings = { performance: { raft_multiplier: 4 }, retry_interval: '500ms' }
    const servers = await Promise.all(
      peers.map((ip, n) => ConsulAgent.start(t, { name: `server-${n}`, ip, peers, settings })),
    )
    for (const { name } of servers) await servers[0].hasHealth(name, 'passing')
    const leader = await servers[0].get('/v1/status/leader')
    const isLeader = ({ ip }: ConsulAgent) => leader === `${ip}:8300`
    return servers.sort((a, b) => Number(isLeader(a)) - Number(isLeader(b)))
  }

  async isReady(): Promise<void> {
    const hasLeader = async () => {
      const answer = await fetch(`${this.url}/v1/status/leader`).catch(() => undefined)
      return answer?.status === 200 && (await answer.text()) !== '""'
    }
    await eventually(() => `${this.name} has a leader:\n${this.server.output.slice(-3_000)}`, hasLeader)
  }

  /** The answer to a GET of its HTTP interface. */
  async get(path: string): Promise<unknown> {
    const answer = await fetch(`${this.url}${path}`)
    return answer.json()
  }

  /** Runs `consul`, and returns its output. */
  run(...args: string[]): Promise<string> {
    return runServerTool('consul', args, { env: { CONSUL_HTTP_ADDR: this.url } })
  }

  /** The health of a node by its own check; `absent` if it is not in the catalog. */
  async health(node: string): Promise<string> {
    const checks: unknown = await this.get(`/v1/health/node/${node}`)
    const check = Array.isArray(checks) ? checks.find(({ CheckID }) => CheckID === 'serfHealth') : undefined
    return check?.Status ?? 'absent'
  }

  /** The id and the address of a node in the catalog. */
  async nodeOf(name: string): Promise<{ id: string; address: string }> {
    const { Node } = Object(await this.get(`/v1/catalog/node/${name}`))
    return { id: String(Node?.ID), address: String(Node?.Address) }
  }

  /** Waits until a node has this health, and gives the milliseconds that it took. */
  async hasHealth(node: string, health: string, within = 60_000): Promise<number> {
    const from = performance.now()
    const probe = async () => (await this.health(node)) === health
    await eventually(() => `${node} is ${health} for ${this.name}`, probe, { within, every: 100 })
    return performance.now() - from
  }

  /** Names of the nodes that offer a service and are passing. */
  async passing(service: string): Promise<string[]> {
    const found: unknown = await this.get(`/v1/health/service/${service}?passing`)
    return Array.isArray(found) ? found.map(({ Node }) => String(Node.Node)).sort() : []
  }
}
