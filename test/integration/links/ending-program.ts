/** A member that publishes, reads or blocks, and then ends as its parent asks. It has no logger. */
import { existsSync, writeFileSync } from 'node:fs'
import { addressOf, LOAD_TOLERANT } from '../../support/local.ts'
import { sleep } from '../../support/pipeline-stage.ts'
import { serveCalls } from '../../support/processes/child-process.ts'

const [library, options] = process.argv.slice(2)
const { Cluster }: typeof import('folkmoot') = await import(library)
const cluster = await Cluster.create({ ...LOAD_TOLERANT, bind: '127.0.0.1:0', ...JSON.parse(options) })
const state = { handled: 0, losses: 0, warnings: [] as string[] }
process.on('warning', ({ message }) => state.warnings.push(message))
cluster.on('messages-lost', () => state.losses++)
let callMs = 0

const functions = {
  address: () => addressOf(cluster),
  state: () => state,
  waitForMembers: async (count: number) => void (await cluster.waitFor({}, count)),
  consume(topic: string, ms: number): Promise<void> {
    callMs = ms
    const handle = async () => {
      if (callMs > 0) await sleep(callMs)
      state.handled += 1
    }
    return cluster.subscribe(topic, handle, { concurrency: 1 }).ready
  },
  hurry(): void {
    callMs = 0
  },
  forward(from: string, to: string, ms: number): Promise<void> {
    const messages = cluster.messages(from)
    const loop = async () => {
      for await (const { payload } of messages) await sleep(ms).then(() => cluster.publish(to, payload))
    }
    loop().catch((error) => state.warnings.push(error.code))
    return messages.ready
  },
  async publish(topic: string, count: number, bytes: number): Promise<void> {
    for (let i = 0; i < count; i++) await cluster.publish(topic, 'x'.repeat(bytes))
  },
  /** Creates the first file, and blocks the event loop until the second one exists. */
  block(blockedFile: string, resumeFile: string): void {
    writeFileSync(blockedFile, '')
    while (!existsSync(resumeFile)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
  },
  /** Without a deadline, it only leaves. */
  async end(deadline?: number): Promise<string> {
    const { how } = deadline ? await cluster.drain({ deadline }) : { ...(await cluster.leave()), how: 'left' }
    await cluster.shutdown()
    return how
  },
}
serveCalls(functions)

export type EndingFunctions = typeof functions
