/** A worker whose jobs wait until they are released. It records each start in a file, so a kill loses none. */
import { appendFileSync } from 'node:fs'
import type { Cluster, ClusterOptions, Message } from 'folkmoot'
import { serveCalls } from '../../support/processes/child-process.ts'

const [specifier, journal] = process.argv.slice(2)
const library: { Cluster: typeof Cluster } = await import(specifier)
let cluster: Cluster
let release = (): void => undefined
const released = new Promise<void>((resolve) => {
  release = resolve
})

function work(message: Message): Promise<void> {
  appendFileSync(journal, `${message.text()}\n`)
  return released
}

const functions = {
  async start(options: ClusterOptions, topics: string[]): Promise<void> {
    cluster = await library.Cluster.create(options)
    for (const topic of topics) cluster.subscribe(topic, work, { concurrency: 1 })
    cluster.subscribe('ping', () => '')
  },

  /** Resolves when the drain has reached `until`, where it stays. */
  beginDrain: () =>
    new Promise<void>((resolve) => {
      void cluster.drain({ deadline: 600_000, until: () => new Promise(() => resolve()) })
    }),

  release,
}

export type OwnerFunctions = typeof functions

serveCalls(functions)
