/** A holder of counters, which prints what it does. The test chooses what else the process has. */
import { writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster, handleSignals } from 'folkmoot'
import { objects } from 'folkmoot/objects'
import { addressOf, LOAD_TOLERANT } from '../../support/local.ts'
import { serveCalls } from '../../support/processes/child-process.ts'

// `child-process.ts` listens for these.
process.removeAllListeners('SIGINT').removeAllListeners('SIGTERM')

const print = (line: string) => void writeSync(1, `${line}\n`)

let cluster: Cluster

const functions = {
  async start(seeds: string[]): Promise<string> {
    cluster = await Cluster.create({
      ...LOAD_TOLERANT,
      nodeName: `process-${process.pid}`,
      bind: '127.0.0.1:0',
      threads: 'one',
      leavePropagateDelay: 50,
      seeds,
    })
    return addressOf(cluster)
  },

  /** Opens the keys, and returns their counts. */
  async hold(keys: string[]): Promise<number[]> {
    const counters = objects(cluster, 'counters', {
      open: ({ key, state = 0 }: { key: string; state?: number | undefined }) => ({ key, count: state }),
      handle: (counter) => ++counter.count,
      keep: ({ count }) => count,
      close: ({ key }) => print(`closed ${key}`),
    })
    return Promise.all(keys.map(async (key) => (await counters.request(key)).json<number>()))
  },

  /** A loop of the application that knows nothing of a drain. Without `catches`, its first error is unhandled. */
  async callForEver(catches: boolean): Promise<void> {
    const counters = objects(cluster, 'loop', {
      initial: { count: 0 },
      methods: { add: (one) => ++one.count },
    })
    const call = () => counters.get('방').add()
    const loop = async (): Promise<never> => {
      for (;;) await (catches ? call().catch(() => undefined) : call().then(() => sleep(1)))
    }
    await call()
    void loop()
  },

  onlyCall: () => void objects(cluster, 'counters'),
  listenerCount: () => process.listenerCount('SIGINT') + process.listenerCount('SIGTERM'),
  shutdown: () => cluster.shutdown(),
  handleSignals: () => void handleSignals(cluster, { ended: () => process.exit(7) }),
  exitAtSignal: () => void process.on('SIGTERM', () => process.exit(3)),
  shutDownAtSignal: () => void process.once('SIGTERM', () => cluster.shutdown().then(() => process.exit(0))),

  /** Makes calls without awaiting them, and counts their outcomes. */
  async burst(calls: number): Promise<Record<string, number>> {
    const counters = objects(cluster, 'counters')
    const outcomes: Record<string, number> = {}
    const count = (outcome: string) => {
      outcomes[outcome] = (outcomes[outcome] ?? 0) + 1
    }
    const call = () =>
      counters.request('hot', 'x').then(
        () => count('ok'),
        ({ reason, mayHaveRun }) => count(`${reason}${mayHaveRun ? ', may have run' : ''}`),
      )
    await counters.request('hot', 'x')
    await Promise.all(Array.from({ length: calls }, call))
    return { ...outcomes, next: (await counters.request('hot', 'x')).json() }
  },
}

export type StoppingFunctions = typeof functions

serveCalls(functions)
