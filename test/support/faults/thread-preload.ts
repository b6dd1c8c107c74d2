/** Loaded before the entry of each thread of a member with planted faults. */
import { type MessagePort, workerData } from 'node:worker_threads'
import type { ActorName } from '../../../src/errors/errors.ts'
import { instrumentRuntimes, MALFORMED, type PlantedFault, type Runtime } from './runtimes.ts'

export interface FaultData {
  readonly port: MessagePort
  readonly armed: Int32Array
  /** Whether dispatch throws at its first mail. */
  readonly crashesAtStart: boolean
}

const { port, armed, crashesAtStart }: FaultData = workerData.faults
const runtimes = new Map<ActorName, Runtime>()

instrumentRuntimes(armed, (actor, runtime) => {
  if (runtimes.has(actor)) return
  runtimes.set(actor, runtime)
  if (crashesAtStart && actor === 'dispatch') runtime.receive(MALFORMED.dispatch)
})

port.on('message', ({ actor, fault }: PlantedFault) => {
  const runtime = runtimes.get(actor)
  if (runtime === undefined) return
  if (fault === 'throw') return runtime.receive(MALFORMED[actor])
  if (fault === 'exit') process.exit(3)
  const allocated: unknown[] = []
  // A thread of Node.js 24 ignores its heap limit while it allocates only small arrays.
  for (;;) allocated.push(new Array(131_072).fill(allocated.length))
})
port.unref()
