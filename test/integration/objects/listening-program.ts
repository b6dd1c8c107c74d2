/** A holder without handleSignals(), in which the application or a library listens for the signals. */
import { once } from 'node:events'
import { writeSync } from 'node:fs'
import { createServer } from 'node:http'
import { Cluster, handleSignals } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { eventually } from '../../support/eventually.ts'
import { LOAD_TOLERANT } from '../../support/local.ts'
import { serveCalls } from '../../support/processes/child-process.ts'
import { keysOf, PATIENT } from './instance.ts'
import { countersOf } from './listening-kinds.ts'

// `child-process.ts` listens for these.
process.removeAllListeners('SIGINT').removeAllListeners('SIGTERM')

let cluster: Cluster
let neighbour: Cluster

const listen = () => createServer((_, response) => response.end()).listen(0, '127.0.0.1')

function closeServerAt(signal: NodeJS.Signals): void {
  const server = listen()
  process.on(signal, () => server.close())
}

const LISTENERS = {
  'a SIGTERM listener that closes the server': () => closeServerAt('SIGTERM'),
  'a SIGINT listener that closes the server': () => closeServerAt('SIGINT'),

  /** As the packages conf and node-cleanup do. */
  'a listener that raises it again at once': () =>
    process.once('SIGTERM', () => process.kill(process.pid, 'SIGTERM')),

  'a listener that forces at the second Ctrl-C': () =>
    process.once('SIGINT', () => {
      process.once('SIGINT', () => {
        process.kill(process.pid, 'SIGINT')
        writeSync(1, 'survived\n')
      })
      writeSync(1, 'press again to force\n')
    }),

  'handleSignals()': () => handleSignals(cluster, { ended: () => process.exit(0) }),

  async NestJS() {
    const { Module } = await import('@nestjs/common')
    const { NestFactory } = await import('@nestjs/core')
    class Application {}
    Module({})(Application)
    const app = await NestFactory.create(Application, { logger: false })
    await app.enableShutdownHooks().listen(0, '127.0.0.1')
  },

  async terminus() {
    const { createTerminus } = await import('@godaddy/terminus')
    createTerminus(listen(), { healthChecks: { '/ready': async () => undefined } })
  },

  /** The child ends with its input, and so with this process. */
  async 'a child of execa'() {
    const { execa } = await import('execa')
    await once(execa('cat', { reject: false }), 'spawn')
  },
}

export type Listener = keyof typeof LISTENERS

const functions = {
  async start(seeds: string[]): Promise<void> {
    cluster = await Cluster.create({
      ...LOAD_TOLERANT,
      nodeName: `process-${process.pid}`,
      bind: '127.0.0.1:0',
      threads: 'one',
      leavePropagateDelay: 50,
      seeds,
    })
  },

  /** Starts a second holder in this process, as a cluster of its own. */
  async startNeighbour(): Promise<void> {
    neighbour = await Cluster.create({ nodeName: 'neighbour', bind: '127.0.0.1:0', threads: 'none' })
    countersOf(neighbour)
  },

  stopNeighbour: () => neighbour.shutdown(),
  hold: () => void countersOf(cluster),
  listen: async (listener: Listener) => void (await LISTENERS[listener]()),

  /** The close of an object, and so its drain, throws two errors that nobody catches. */
  async throwInDrain(): Promise<void> {
    const close = (): Promise<void> =>
      new Promise((resolve) => {
        setImmediate(() => {
          throw new Error('첫째\nline')
        })
        setImmediate(() => void Promise.reject(new Error('둘째')))
        setImmediate(() => setImmediate(resolve))
      })
    const kind = objects(cluster, 'files', { open: () => ({}), save() {}, close, methods: { touch() {} } })
    await kind.get('방', PATIENT).touch()
  },

  async drain(): Promise<string> {
    const { how } = await cluster.drain()
    await cluster.shutdown()
    return how
  },

  /** Sends SIGTERM to this process, and reports what still works while it serves on. */
  async serveAfterSignal(alarms: number) {
    let rung = 0
    let mayRing = false
    const timers = objects(cluster, 'timers', {
      idleTimeout: 1,
      initial: { at: 0 },
      methods: { set: (timer, at: number) => (timer.at = at) },
      alarmAt: ({ at }) => at,
      alarm(timer) {
        if (!mayRing) timer.at = Date.now() + 2_500
        else {
          rung += 1
          this.forget()
        }
      },
    })
    const games = objects(cluster, 'games', {
      open: ({ signal }) => ({ signal }),
      keep: () => undefined,
      methods: { isStopped: ({ signal }) => signal.aborted },
    })
    await games.get('체스', PATIENT).isStopped()
    for (const key of keysOf(alarms)) await timers.get(key, PATIENT).set(Date.now() + 2_500)
    const signalled = once(process, 'SIGTERM')
    process.kill(process.pid, 'SIGTERM')
    await signalled
    // A drain would have aborted the signals of all objects by then.
    setTimeout(() => (mayRing = true), 5_500)
    await eventually(
      () => `${rung} alarms have run`,
      () => rung >= alarms,
    )
    const isNewKeyStopped = await games.get('바둑', PATIENT).isStopped()
    return { rung, isStopped: await games.get('체스', PATIENT).isStopped(), isNewKeyStopped }
  },
}

export type ListeningFunctions = typeof functions

serveCalls(functions)
