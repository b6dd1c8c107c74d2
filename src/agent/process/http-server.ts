/**
 * The HTTP port of the agent: dashboard, Prometheus metrics, health and readiness. It is off by
 * default, and listens on loopback unless an address is given.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { Cluster } from '../../cluster/cluster.ts'
import { HealthChecks, sendJson } from '../../dashboard/health.ts'
import { HttpInterface } from '../../dashboard/http-interface.ts'
import type { Metric } from '../../metrics/metrics.ts'
import { prometheusText } from '../../metrics/prometheus-text.ts'
import { formatAddress } from '../../wire/address.ts'

/** The dashboard allows fewer readers, so they cannot keep out a scrape. */
const MAX_CONNECTIONS = 2_048

export class HttpListener {
  readonly #server: Server

  private constructor(server: Server) {
    this.#server = server
  }

  /**
   * The node becomes ready after its first attempt to join, with `expect` live members. The dashboard
   * requires `token` from all clients, since a proxy on this host looks like a local client.
   * Without a token, only this host can open it. Rejects if the port cannot be bound.
   */
  static start(
    address: { host: string; port: number },
    cluster: Cluster,
    metrics: () => Promise<readonly Metric[]>,
    expect: number,
    token = '',
  ): Promise<HttpListener> {
    const rules =
      token === '' ? ({ token: undefined, open: 'loopback' } as const) : ({ token, open: 'nobody' } as const)
    const dashboard = new HttpInterface(cluster, rules)
    const health = new HealthChecks(cluster, expect)
    const answer = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
      const [path] = (request.url ?? '').split('?')
      if (await dashboard.answer(path, request, response)) return
      if (request.method !== 'GET' && request.method !== 'HEAD')
        response.writeHead(405, { allow: 'GET, HEAD' }).end()
      else if (path === '/metrics') {
        const text = prometheusText(await metrics())
        response.writeHead(200, { 'content-type': 'text/plain; version=0.0.4; charset=utf-8' }).end(text)
      } else if (!(await health.answer(path, response))) sendJson(response, 404, { paths: PATHS })
    }
    const server = createServer(
      { connectionsCheckingInterval: 1_000, requestTimeout: 5_000 },
      (request, response) => {
        answer(request, response).catch(() => {
          if (!response.headersSent) response.writeHead(500)
          response.end()
        })
      },
    )
    server.maxConnections = MAX_CONNECTIONS
    return new Promise((resolve, reject) => {
      server.once('error', reject)
      server.listen({ host: address.host === '' ? '127.0.0.1' : address.host, port: address.port }, () => {
        resolve(new HttpListener(server))
      })
    })
  }

  /** The dashboard's address for a browser on this host, with the port that was bound. */
  get url(): string | undefined {
    const bound = this.#server.address()
    if (bound === null || typeof bound === 'string') return undefined
    const ip = ['0.0.0.0', '::'].includes(bound.address) ? '127.0.0.1' : bound.address
    return `http://${formatAddress(ip, bound.port)}/`
  }

  close(): Promise<void> {
    this.#server.closeAllConnections()
    return new Promise((resolve) => this.#server.close(() => resolve()))
  }
}

const PATHS = ['/', '/metrics', '/healthz', '/readyz', '/v1/members', '/v1/coordinates', '/v1/events']
