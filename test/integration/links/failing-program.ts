/** A member whose handlers throw. */
import { Cluster, type ClusterOptions } from 'folkmoot'
import { serveCalls } from '../../support/processes/child-process.ts'
import { placeBid } from './failing-handlers.ts'

const functions = {
  async start(options: ClusterOptions): Promise<void> {
    const cluster = await Cluster.create(options)
    cluster.on('handler-failed', () => undefined)
    cluster.subscribe('bid', placeBid)
    cluster.subscribe('parts', async function* (message) {
      yield 'first'
      yield placeBid(message)
    })
    cluster.subscribe('relay', ({ payload }) =>
      cluster
        .request('worker', 'bid', payload, { timeout: 60_000 })
        .catch(({ cause }) => Promise.reject(cause)),
    )
    const waiting: (() => void)[] = []
    // Like an outage of a database, the last request makes all of them fail at once.
    cluster.subscribe('together', async (message) => {
      await new Promise<void>((resolve) => {
        if (waiting.push(resolve) === Number(message.headers.count)) for (const release of waiting) release()
      })
      return placeBid(message)
    })
    const module = new URL('./failing-handlers.js', import.meta.url)
    await cluster.handle('message', 'thread', { module, export: 'placeBid' }).ready
  },
}

export type FailingFunctions = typeof functions

serveCalls(functions)
