/** Liveness and readiness over HTTP, for load balancers and Kubernetes. */
import type { ServerResponse } from 'node:http'
import type { Cluster } from '../cluster/cluster.ts'

/** Serves `/healthz` and `/readyz`. Returns false for other paths. */
export function answerHealth(
  path: string,
  cluster: Pick<Cluster, 'members' | 'localMember' | 'state'>,
  expect: number,
  response: ServerResponse,
): boolean {
  const isMember = cluster.state === 'alive'
  if (path === '/healthz') {
    sendJson(response, isMember ? 200 : 503, { state: cluster.state })
    return true
  }
  if (path !== '/readyz') return false
  const alive = cluster.members({ status: 'alive' }).length
  const takesWork = cluster.members({ name: cluster.localMember().name, ready: true }).length > 0
  const isReady = isMember && takesWork && alive >= expect
  sendJson(response, isReady ? 200 : 503, { ready: isReady, state: cluster.state, alive, expect })
  return true
}

export function sendJson(response: ServerResponse, status: number, body: unknown): void {
  response.writeHead(status, { 'content-type': 'application/json' }).end(`${JSON.stringify(body)}\n`)
}
