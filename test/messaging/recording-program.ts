/** Runs the application of the simulator's link rules in a real process, and appends its history to a file. */
import { openSync, writeSync } from 'node:fs'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { serveCalls } from '../harness/processes/child-process.ts'
import { type Application, applicationOn, TOPICS } from '../simulator/links/application.ts'
import type { Entry, Fact } from '../simulator/links/history.ts'

const [specifier, historyFile] = process.argv.slice(2)
const library: { Cluster: typeof Cluster } = await import(specifier)
/** Appends are atomic, so the file has the order of all processes, and a kill loses nothing. */
const file = openSync(historyFile, 'a')
const SIZES = [0, 0, 600, 0, 40_000]
const SEND_INTERVAL_MS = 25

let cluster: Cluster
let application: Application
let traffic: NodeJS.Timeout | undefined
let turn = 0

function send(): void {
  turn += 1
  const [topic, bytes] = [TOPICS[turn % TOPICS.length], SIZES[turn % SIZES.length]]
  const members = cluster.members()
  void application.publish(topic, { bytes })
  void application.request(members[turn % members.length].name, topic, {
    bytes,
    handlerMs: turn % 4 === 0 ? 50 : 0,
  })
}

const functions = {
  /** Returns the address of the member as `ip:port`. */
  async start(id: string, options: ClusterOptions, seeds: string[]): Promise<string> {
    cluster = await library.Cluster.create(options)
    const record = (fact: Fact) => {
      const entry: Entry = { ...fact, process: id, at: Date.now() }
      writeSync(file, `${JSON.stringify(entry)}\n`)
    }
    application = applicationOn(cluster, id, record)
    if (seeds.length > 0) await cluster.join(seeds)
    traffic = setInterval(send, SEND_INTERVAL_MS)
    const { address, port } = cluster.localMember()
    return `${address}:${port}`
  },

  async rotateKey(key: string): Promise<void> {
    await cluster.keys.rotate(key, { grace: 100 })
  },

  stopTraffic: () => clearInterval(traffic),
}

export type RecordingFunctions = typeof functions

serveCalls(functions)
