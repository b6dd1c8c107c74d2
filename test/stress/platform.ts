/**
 * Imitates a container platform for `docs/examples/server.mjs`: pods in network namespaces, a name
 * server with a cache, and a load balancer that follows `/readyz`.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { formatAddress } from '../../src/wire/address.ts'
import { checkout } from '../support/checkout.ts'
import { FakeDns } from '../support/fake-dns.ts'
import { kill, killAtExit } from '../support/processes/child-process.ts'
import { inNamespace, type Machine, run } from '../support/processes/namespaces.ts'
import type { StressPool } from './pool.ts'

export type Family = 'IPv4' | 'IPv6'
type Environment = 'production' | 'staging'

const DNS_CACHE_MS = 10_000
const PROBE_INTERVAL_MS = 500
const REQUEST_INTERVAL_MS = 25
const REQUEST_TIMEOUT_MS = 10_000
/** Both environments have this key, so only the label separates them. */
const FOLKMOOT_KEY = Buffer.alloc(32, 1).toString('base64')

export class Pod {
  readonly name: string
  readonly machine: Machine
  readonly ip: string
  output = ''
  /** The result of the last readiness probe. */
  isReady = false
  isKilled = false
  readonly #child: ChildProcess

  constructor(name: string, machine: Machine, ip: string, child: ChildProcess) {
    this.name = name
    this.machine = machine
    this.ip = ip
    this.#child = child
    killAtExit(child)
    for (const stream of [child.stdout, child.stderr]) stream?.on('data', (text) => (this.output += text))
  }

  get isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null
  }

  get(path: string): Promise<Response> {
    const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS)
    return fetch(`http://${formatAddress(this.ip, 8080)}${path}`, { signal })
  }

  /** Resolves with the exit status. */
  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<number | null> {
    if (!this.isRunning) return this.#child.exitCode
    this.isKilled = signal === 'SIGKILL'
    const exited = once(this.#child, 'exit')
    if (this.isKilled) await kill(this.#child)
    else this.#child.kill(signal)
    return (await exited)[0]
  }
}

export class Platform {
  readonly #family: Family
  readonly #dns: FakeDns
  readonly #ends: (() => unknown)[]
  /** Below `dist/` the name `folkmoot` resolves to the compiled sources. */
  readonly #folder = mkdtempSync(join(checkout, 'dist', 'platform-'))
  readonly #pods: Pod[] = []
  readonly #requests = new Set<Promise<void>>()
  readonly #result = { served: 0, failures: [] as string[], cutByKill: 0, mixedViews: 0 }
  #traffic: NodeJS.Timeout | undefined
  #isCacheHeld = false
  #turn = 0

  private constructor(family: Family, own: string, dns: FakeDns, ends: (() => unknown)[]) {
    this.#family = family
    this.#dns = dns
    this.#ends = ends
    copyFileSync(join(checkout, 'docs', 'examples', 'server.mjs'), join(this.#folder, 'server.mjs'))
    writeFileSync(join(this.#folder, 'resolv.conf'), `nameserver ${own}\n`)
    const timers = [
      setInterval(() => this.#refreshCache(), DNS_CACHE_MS),
      setInterval(() => this.#probe(), PROBE_INTERVAL_MS),
    ]
    ends.push(() => timers.forEach(clearInterval))
  }

  /** This process must be on the bridge of the machines. */
  static async start({ machines: { own } }: StressPool, family: Family): Promise<Platform> {
    const ends: (() => unknown)[] = []
    if (family === 'IPv6') run('ip', ['addr', 'add', `${ipv6Of(own)}/64`, 'dev', 'br0', 'nodad'])
    const after = (end: unknown) => void (typeof end === 'function' && ends.push(() => end()))
    return new Platform(family, own, await FakeDns.start({ after }, { ips: {} }, own, 53), ends)
  }

  /** Starts a pod with the variables of the guide's manifest. */
  run(environment: Environment, machine: Machine): Pod {
    const name = `${environment}-${this.#pods.length + 1}`
    const ip = this.#family === 'IPv4' ? machine.ip : ipv6Of(machine.ip)
    if (ip !== machine.ip)
      run('ip', ['-n', machine.namespace, 'addr', 'replace', `${ip}/64`, 'dev', 'eth0', 'nodad'])
    const script = `hostname ${name} && mount --bind resolv.conf /etc/resolv.conf && exec "$0" server.mjs`
    const isolated = ['unshare', '--uts', '--mount', 'sh', '-c', script, process.execPath]
    const [command, ...args] = [...inNamespace(machine.namespace), ...isolated]
    const variables = { ENVIRONMENT: environment, FOLKMOOT_KEY, SEEDS: `${environment}.test`, ADVERTISE: ip }
    const child = spawn(command, args, { cwd: this.#folder, env: { PATH: process.env.PATH, ...variables } })
    const pod = new Pod(name, machine, ip, child)
    this.#pods.push(pod)
    return pod
  }

  /** The machine of the earliest pod that has exited and was not replaced there. */
  freeMachine(): Machine {
    const used = this.#running().map(({ machine }) => machine)
    const free = this.#pods.find(({ machine }) => !used.includes(machine))
    if (free === undefined) throw new Error('no machine is free')
    return free.machine
  }

  /** Keeps the current DNS answers until the returned function is called. */
  holdCache(): () => void {
    this.#refreshCache()
    this.#isCacheHeld = true
    return () => {
      this.#isCacheHeld = false
    }
  }

  /** The live members that a pod lists. */
  async membersOf(pod: Pod): Promise<string[]> {
    const { members }: { members: string[] } = JSON.parse(await (await pod.get('/')).text())
    if (new Set(members.map((name) => name.split('-')[0])).size > 1) this.#result.mixedViews += 1
    return members
  }

  startTraffic(): void {
    this.#traffic = setInterval(() => {
      const request = this.#request().finally(() => this.#requests.delete(request))
      this.#requests.add(request)
    }, REQUEST_INTERVAL_MS)
  }

  async stopTraffic() {
    clearInterval(this.#traffic)
    await Promise.all(this.#requests)
    return this.#result
  }

  async end(): Promise<void> {
    await this.stopTraffic()
    for (const end of this.#ends) end()
    await Promise.all(this.#pods.map((pod) => pod.stop('SIGKILL')))
    rmSync(this.#folder, { recursive: true, force: true })
  }

  #running(environment = ''): Pod[] {
    return this.#pods.filter(({ name, isRunning }) => isRunning && name.startsWith(environment))
  }

  #refreshCache(): void {
    if (this.#isCacheHeld) return
    const ips = (environment: Environment) => this.#running(environment).map(({ ip }) => ip)
    this.#dns.records = { ips: { 'production.test': ips('production'), 'staging.test': ips('staging') } }
  }

  #probe(): void {
    for (const pod of this.#running()) {
      const status = pod.get('/readyz').then((response) => response.text().then(() => response.status))
      void status.catch(() => 0).then((code) => (pod.isReady = code === 200))
    }
  }

  /** One request to the next ready pod. It is never retried. */
  async #request(): Promise<void> {
    const result = this.#result
    const ready = this.#running('production').filter(({ isReady }) => isReady)
    if (ready.length === 0) return void result.failures.push('no pod is ready')
    const pod = ready[this.#turn++ % ready.length]
    try {
      await this.membersOf(pod)
      result.served += 1
    } catch (error) {
      if (pod.isKilled) result.cutByKill += 1
      else result.failures.push(`${pod.name}: ${error instanceof Error ? (error.cause ?? error) : error}`)
    }
  }
}

function ipv6Of(ipv4: string): string {
  return `fd77::${ipv4.split('.')[3]}`
}
