/** An etcd server, and its command line. */
import { eventually } from '../eventually.ts'
import { freshIp } from '../networks/addresses.ts'
import { runServerTool, type Scope, Server } from './programs.ts'

export interface EtcdServerOptions {
  /** Further flags of the server. */
  flags?: readonly string[]
  ip?: string
  /** Flags of `etcdctl` for a server that requires certificates. */
  access?: readonly string[]
  /** The addresses of all members of its cluster, `ip` included. Default: it is alone. */
  peers?: readonly string[]
}

export class EtcdServer {
  readonly url: string
  readonly server: Server
  readonly #scope: Scope
  readonly #clientFlags: readonly string[]

  private constructor(
    t: Scope,
    { flags = [], ip = freshIp(), access = [], peers = [ip] }: EtcdServerOptions,
  ) {
    const url = `${access.length === 0 ? 'http' : 'https'}://${ip}:2379`
    const peer = `http://${ip}:2380`
    this.#scope = t
    this.#clientFlags = [`--endpoints=${url}`, '--dial-timeout=20s', '--command-timeout=20s', ...access]
    this.url = url
    this.server = new Server(t, 'etcd', (folder) => [
      ...[`--name=${ip}`, `--data-dir=${folder}`],
      `--initial-cluster=${peers.map((one) => `${one}=http://${one}:2380`).join()}`,
      ...[`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`],
      ...[`--listen-peer-urls=${peer}`, `--initial-advertise-peer-urls=${peer}`],
      // No test should depend on the speed of the disk, or spend its time on password hashes.
      ...['--unsafe-no-fsync', '--bcrypt-cost=4'],
      ...flags,
    ])
  }

  /** Starts one, and waits until it is healthy. */
  static async start(t: Scope, options: EtcdServerOptions = {}): Promise<EtcdServer> {
    const etcd = new EtcdServer(t, options)
    const isHealthy = () => etcd.run('endpoint', 'health').catch(() => undefined)
    await eventually(() => `etcd is healthy:\n${etcd.server.output.slice(-3_000)}`, isHealthy)
    return etcd
  }

  /** Starts a cluster of three members. Its leader comes last. */
  static async startThree(t: Scope): Promise<EtcdServer[]> {
    const peers = [freshIp(), freshIp(), freshIp()]
    // A busy machine must not cause an election.
    const flags = ['--election-timeout=3000', '--pre-vote']
    const members = await Promise.all(peers.map((ip) => EtcdServer.start(t, { ip, peers, flags })))
    const statuses = await Promise.all(members.map((member) => member.run('endpoint', 'status')))
    const isLeader = (member: EtcdServer) => statuses[members.indexOf(member)].includes(', true,')
    return members.sort((a, b) => Number(isLeader(a)) - Number(isLeader(b)))
  }

  /** Runs `etcdctl`, and returns its output. */
  run(...args: string[]): Promise<string> {
    return runServerTool('etcdctl', [...this.#clientFlags, ...args])
  }

  /** Follows a key with `etcdctl watch`. The function returns its values so far, oldest first. */
  watch(key: string): () => string[] {
    const watcher = new Server(this.#scope, 'etcdctl', () => [...this.#clientFlags, 'watch', key])
    return () => [...watcher.output.matchAll(/^PUT\n.*\n(.*)\n/gm)].map(([, value]) => value)
  }
}
