/** The process that uses PostgreSQL without Folkmoot. */
import type { Pool } from 'pg'
import { serveCalls } from '../../test/support/processes/child-process.ts'
import { callerOfUpdates, serveUpdates } from './floor.ts'
import { AlarmLoad, type AlarmPlan, type Load, runLoad } from './load.ts'
import { type Change, change, delayedJobs, poolOf } from './statements.ts'

const alarms = new AlarmLoad()
let pool: Pool | undefined
let callServer: Awaited<ReturnType<typeof callerOfUpdates>> | undefined
let addJob: Awaited<ReturnType<typeof delayedJobs<number>>> | undefined

const functions = {
  change(url: string, how: Change, load: Load): Promise<number> {
    pool ??= poolOf(url)
    const connections = pool
    return runLoad(load, (key) => change(connections, how, key))
  },

  serveUpdates: (url: string): Promise<number> => serveUpdates(poolOf(url)),

  async callUpdates(ports: number[], load: Load): Promise<number> {
    callServer ??= await callerOfUpdates(ports)
    return runLoad({ ...load, inFlight: 1 }, callServer)
  },

  async alarms(url: string, plan: AlarmPlan): Promise<number[]> {
    addJob ??= await delayedJobs(url, 'alarms', (dueAt: number) => alarms.onDue(dueAt))
    return alarms.run(plan, (_, dueAt) => addJob?.(dueAt, dueAt))
  },
}

export type SqlFunctions = typeof functions

serveCalls(functions)
