/** A gateway or a worker of `jobs.long.test.ts`, with a topic for each incident. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster } from 'folkmoot'
import { serveAgent } from 'folkmoot/agent'
import { dashboard } from 'folkmoot/dashboard'
import { addressOf } from '../../support/local.ts'
import { serveCalls } from '../../support/processes/child-process.ts'

const [nodeName, ...seeds] = process.argv.slice(2)
const cluster = await Cluster.create({ nodeName, seeds, bind: '127.0.0.1:0', profile: 'wan' })
const agent = await serveAgent(cluster, { address: '127.0.0.1:0' })
const server = createServer(dashboard(cluster, { open: true }))
await once(server.listen(0, '127.0.0.1'), 'listening')

const functions = {
  addresses: () => ({
    seed: addressOf(cluster),
    rpc: agent.address,
    url: `http://127.0.0.1:${Object(server.address()).port}`,
  }),
  async work(error?: string) {
    const options = { concurrency: 1 }
    cluster.subscribe('batch', () => sleep(1_000), options)
    cluster.subscribe('render', () => sleep(1_000), options)
    cluster.subscribe('report', () => new Promise(() => undefined), options)
    cluster.subscribe(
      'answer',
      () => (error === undefined ? 'done' : Promise.reject(new Error(error))),
      options,
    )
    await cluster.waitFor({ status: 'alive' }, 3)
  },
  sendBatch() {
    for (let job = 0; job < 1_000; job++) void cluster.requestAny('batch', job, { timeout: 3_600_000 })
  },
  keepSending(topic: string) {
    setInterval(() => cluster.requestAny(topic).catch(() => undefined), 100)
  },
}
export type JobProgram = typeof functions
serveCalls(functions)
