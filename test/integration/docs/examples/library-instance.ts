/** A process with the examples for mqemitter and Keyv. Its arguments are their folder, its name and its seeds. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { Cluster, handleSignals } from 'folkmoot'
import { Keyv } from 'keyv'
import type { Message, MQEmitter } from 'mqemitter'
import { addressOf } from '../../../support/local.ts'
import { serveCalls } from '../../../support/processes/child-process.ts'

const [folder, nodeName, ...seeds] = process.argv.slice(2)
const example = (file: string) => import(pathToFileURL(join(folder, file)).href)
const [{ clusterEmitter }, { keyvStores }] = await Promise.all(['mqemitter.mjs', 'keyv.mjs'].map(example))
const cluster = await Cluster.create({ nodeName, bind: '127.0.0.1:0', seeds, ready: false })
const { close } = handleSignals(cluster, { signals: [] })

let emitter: MQEmitter
let received = 0
let keyv: Keyv

const functions = {
  address: () => addressOf(cluster),
  aliveCount: () => cluster.members({ status: 'alive' }).length,
  drain: async () => void (await close()),

  async openEmitter(): Promise<void> {
    emitter = clusterEmitter(cluster)
    received = 0
    const count = (_: Message, done: () => void) => {
      received += 1
      done()
    }
    await new Promise<void>((resolve) => emitter.on('#', count, resolve))
  },
  emit: (message: Message) => promisify(emitter.emit)(message),
  async closeEmitter(): Promise<number> {
    await new Promise<void>((resolve) => emitter.close(resolve))
    return received
  },

  async openKeyv(timeout: number): Promise<void> {
    keyv = new Keyv({ store: keyvStores(cluster, { timeout })(), throwOnErrors: true })
    await cluster.warmUp()
    await cluster.setReady()
  },
  get: (keys: string[]) => Promise.all(keys.map((key) => keyv.get<string>(key))),
  set: (keys: string[], value: string) => Promise.all(keys.map((key) => keyv.set(key, value))),
  delete: (keys: string[]) => Promise.all(keys.map((key) => keyv.delete(key))),
}

export type LibraryFunctions = typeof functions

serveCalls(functions)
