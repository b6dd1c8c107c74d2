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
}

export class EtcdServer {
  readonly url: string
  readonly server: Server
  readonly #scope: Scope
  readonly #clientFlags: readonly string[]

  private constructor(t: Scope, { flags = [], ip = freshIp(), access = [] }: EtcdServerOptions) {
    const url = `${access.length === 0 ? 'http' : 'https'}://${ip}:2379`
    const peer = `http://${ip}:2380`
    this.#scope = t
    this.#clientFlags = [`--endpoints=${url}`, '--dial-timeout=20s', '--command-timeout=20s', ...access]
    this.url = url
    this.server = new Server(t, 'etcd', (folder) => [
      ...['--name=one', `--data-dir=${folder}`, `--initial-cluster=one=${peer}`],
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
