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
    const { datacenter = 'dc1', encrypt, join: seed, settings = {} } = options
    const name = options.name ?? (seed === undefined ? 'server' : 'client')
    const ip = freshIp()
    const kind = seed === undefined ? ['-server', '-bootstrap-expect=1'] : [`-retry-join=${seed}`]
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
