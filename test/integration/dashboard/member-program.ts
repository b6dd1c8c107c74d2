/** A member with a dashboard, for `page-truth.long.test.ts`. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Cluster } from 'folkmoot'
import { dashboard } from 'folkmoot/dashboard'
import { serveCalls } from '../../support/processes/child-process.ts'

const [nodeName, bind, httpAddress] = process.argv.slice(2)
// A suspicion lasts long enough for the page to show it, and for a process to start.
const cluster = await Cluster.create({ nodeName, bind, suspicionMult: 60 })
const [host, port] = httpAddress.split(':')
const server = createServer(dashboard(cluster, { open: true }))
await once(server.listen(Number(port), host), 'listening')

const functions = {
  join: async (seed: string) => void (await cluster.join([seed])),
  statuses: () => Object.fromEntries(cluster.members().map(({ name, status }) => [name, status])),
  suspicionsOf: async (name: string) =>
    (await cluster.history(name)).filter(({ change }) => change === 'suspect').length,
  async compute(slices: number, sliceMs: number) {
    for (let i = 0; i < slices; i++) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, sliceMs)
      await nextTurn()
    }
  },
  announce: (name: string) => cluster.userEvent(name),
  work: (doesHang: boolean) =>
    cluster.subscribe('render', () => (doesHang ? new Promise(() => undefined) : 'done'), { concurrency: 2 })
      .ready,
  keepSending: () => void setInterval(() => cluster.requestAny('render').catch(() => undefined), 250),
}
export type MemberProgram = typeof functions
serveCalls(functions)
