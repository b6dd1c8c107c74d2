/** A process that serves the parts 1, 2 and 3 both as a stream and over HTTP. It pauses after the first. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { pipeline } from 'node:stream/promises'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Cluster } from 'folkmoot'
import { addressOf, LOAD_TOLERANT } from '../../support/local.ts'
import { serveCalls } from '../../support/processes/child-process.ts'

const paused = new Map<string, (fails: boolean) => void>()

async function* partsOf(id: string): AsyncGenerator<string> {
  const fails = new Promise((resolve) => paused.set(id, resolve))
  yield '1'
  if (await fails) throw new Error('the source has failed')
  yield* ['2', '3']
}

const functions = {
  async start(): Promise<{ seed: string; url: string }> {
    const cluster = await Cluster.create({
      ...LOAD_TOLERANT,
      nodeName: 'worker',
      bind: '127.0.0.1:0',
      threads: 'none',
    })
    cluster.on('handler-failed', () => undefined)
    cluster.subscribe('parts', (message) => (message.text() === '' ? '' : partsOf(message.json())))
    const server = createServer(({ url = '' }, response) => {
      pipeline(partsOf(url), response).catch(() => undefined)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    return { seed: addressOf(cluster), url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }
  },

  async resume(id: string, fails = false): Promise<void> {
    paused.get(id)?.(fails)
    await nextTurn()
  },
}

export type SourceFunctions = typeof functions

serveCalls(functions)
