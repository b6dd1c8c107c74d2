/** A worker whose handler calls a model server. The payload of a job says how many milliseconds that takes. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster, type Message } from 'folkmoot'
import { LOAD_TOLERANT } from '../../support/local.ts'
import { serveCalls } from '../../support/processes/child-process.ts'

const SILENCE_MS = 600_000

let isSilent = false

function handle(message: Message): Promise<string> {
  const { ms } = message.json<{ ms?: number }>()
  if (ms === undefined) throw new Error('잘못된 행')
  return sleep(isSilent ? SILENCE_MS : ms, 'ok', { signal: message.signal })
}

const functions = {
  async start(nodeName: string, seed: string, concurrency: number): Promise<void> {
    const cluster = await Cluster.create({ ...LOAD_TOLERANT, nodeName, bind: '127.0.0.1:0', threads: 'none' })
    cluster.subscribe('answer', handle, { concurrency })
    await cluster.join([seed])
  },

  setSilent(value: boolean): void {
    isSilent = value
  },
}

export type ModelWorkerFunctions = typeof functions

serveCalls(functions)
