/**
 * A gateway in front of HTTP services that are members. For each request it picks one that is
 * ready, and never tries again. It keeps no idle connections, since a server may close one just as
 * the next request is sent, which would not concern its membership.
 */
import assert from 'node:assert/strict'
import { Agent, get } from 'node:http'
import type { Cluster } from 'folkmoot'

/** After a late timer the missing requests follow in the next turns. */
const MAX_REQUESTS_PER_TURN = 5

export class Gateway {
  readonly #cluster: Cluster
  readonly #connections = new Agent({ keepAlive: false })
  readonly #timer: NodeJS.Timeout
  readonly #open = new Set<Promise<void>>()
  #sent = 0
  /** The reason of each lost request, with the member that was picked. */
  readonly lost: string[] = []
  /** The number of answers from each port. */
  readonly answers = new Map<string, number>()

  constructor(cluster: Cluster, perSecond: number) {
    this.#cluster = cluster
    const startedAt = performance.now()
    const send = () => {
      const due = ((performance.now() - startedAt) * perSecond) / 1_000
      for (let i = 0; i < MAX_REQUESTS_PER_TURN && this.#sent < due; i++) this.#send()
    }
    // On a busy machine a timer fires late. The request is sent at the end of that turn, after the
    // event loop has read what came meanwhile, such as changed members.
    this.#timer = setInterval(() => setImmediate(send), 5)
  }

  /** Sends no more. Resolves when all requests are answered or lost. */
  async stop(): Promise<void> {
    clearInterval(this.#timer)
    await Promise.all(this.#open)
    this.#connections.destroy()
  }

  get answered(): number {
    return [...this.answers.values()].reduce((sum, count) => sum + count, 0)
  }

  #send(): void {
    this.#sent += 1
    const services = this.#cluster.members({ ready: true, tags: { role: 'web' } })
    const service = services[Math.floor(Math.random() * services.length)]
    if (service === undefined) {
      this.lost.push('nobody is ready')
      return
    }
    const { http } = service.tags
    const request = this.#request(http).then(
      () => {
        this.answers.set(http, (this.answers.get(http) ?? 0) + 1)
      },
      (error: unknown) => {
        this.lost.push(`${service.name}: ${error}`)
      },
    )
    this.#open.add(request)
    request.finally(() => this.#open.delete(request))
  }

  #request(port: string): Promise<void> {
    return new Promise((resolve, reject) => {
      get({ host: '127.0.0.1', port, agent: this.#connections }, (response) => {
        response.resume()
        response.on('end', () => resolve())
        response.on('error', reject)
      }).on('error', reject)
    })
  }
}

/** Checks that all requests were answered, and that every service has answered some. */
export function assertNoneLost(gateway: Gateway, least: number, services: number): void {
  assert.deepEqual(gateway.lost, [])
  assert.ok(gateway.answered >= least, `only ${gateway.answered} requests`)
  assert.ok(gateway.answers.size >= services, `only ${gateway.answers.size} services have answered`)
}
