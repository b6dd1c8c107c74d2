/** A responder and its caller, each in a process, and the broker and the database if they need one. */
import { type ChildProcess, fork } from 'node:child_process'
import { isBroker, startBroker } from '../../test/support/processes/brokers.ts'
import { Calls, kill, killAtExit } from '../../test/support/processes/child-process.ts'
import { memoryOf } from '../../test/support/processes/process-cost.ts'
import { releasedLibrary } from '../../test/support/released.ts'
import { PostgresServer } from '../../test/support/servers/postgres-server.ts'
import type { SystemName } from './clients.ts'
import { type HandlerName, needsPostgres } from './handlers.ts'
import type { OverloadFunctions } from './program.ts'

export interface Pair {
  readonly system: SystemName
  readonly caller: Calls<OverloadFunctions>
  readonly healthPort: number
  readonly pagePort: number
  responderPeakBytes(): number
}

/** The processes run until `use` has settled. */
export async function withPair<Value>(
  system: SystemName,
  handler: HandlerName,
  use: (pair: Pair) => Promise<Value>,
): Promise<Value> {
  const env = { ...process.env }
  if (system === 'previous') env.FOLKMOOT_LIBRARY = releasedLibrary()
  const start = () => fork(new URL('./program.js', import.meta.url), { env, serialization: 'advanced' })
  const children: ChildProcess[] = [start(), start()]
  children.forEach(killAtExit)
  const cleanUps: (() => unknown)[] = []
  try {
    const [responder, caller] = children.map((child) => new Calls<OverloadFunctions>(child, system))
    await Promise.all([responder.ready, caller.ready])
    const broker = isBroker(system) ? await startBroker(system) : undefined
    if (broker !== undefined) children.push(broker.child)
    const database = needsPostgres(handler)
      ? await PostgresServer.start({ after: (end) => cleanUps.push(end) })
      : undefined
    const { port, healthPort, pagePort } = await responder.call(
      'serve',
      system,
      handler,
      broker?.port ?? 0,
      database?.url() ?? '',
    )
    await caller.call('connect', system, port)
    return await use({
      system,
      caller,
      healthPort,
      pagePort,
      responderPeakBytes: () => memoryOf(children[0].pid ?? 0).peak,
    })
  } finally {
    // The caller ends first, since it takes a broken connection for an error.
    await kill(children[1])
    await Promise.all(children.map(kill))
    for (const cleanUp of cleanUps) await cleanUp()
  }
}
