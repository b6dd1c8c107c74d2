/** Objects in PostgreSQL under each kind of fault, judged by their calls and replies. */
import { writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually } from '../../support/eventually.ts'
import { findViolations } from '../../support/objects/linearizability.ts'
import { PostgresServer, sql } from '../../support/servers/postgres-server.ts'
import type { Scenario, StressPool } from '../pool.ts'
import { FAULTS, LAZY_COMMITS } from '../stored/faults.ts'
import { Service, Tally } from '../stored/service.ts'

const HOLDERS = 3

export const stored: Scenario = {
  name: 'stored',
  title: 'Stored objects under crashes and partitions',
  about:
    'Three holders write, read, stream and forget objects in PostgreSQL, and set alarms. In each round, one is replaced, one is killed, one is frozen, one is cut off from the others but not from the database, and the database crashes. The calls of each key must be linearizable.',
  machines: HOLDERS,
  needsFirewall: true,
  duration: 60_000,
  async play(pool) {
    const ends: (() => unknown)[] = []
    try {
      const database = await PostgresServer.start({ after: (end) => ends.push(end) }, pool.machines.own)
      await database.crash()
      await database.restart(...LAZY_COMMITS)
      const service = new Service(pool, database)
      await playFaults(service).finally(() => judgeCalls(service))
      await judgeAlarms(service)
      await Promise.all([...service.holders].map((holder) => service.drain(holder)))
    } finally {
      for (const end of ends) await end()
    }
  },
}

async function playFaults(service: Service): Promise<void> {
  const { pool } = service
  const faults = Object.entries(FAULTS)
  for (let i = 0; i < HOLDERS; i++) await service.start(pool.machines.next())
  await service.recover()
  const until = pool.end()
  do {
    for (const [name, fault] of pool.pickSome(faults, faults.length)) {
      const tally = new Tally()
      service.tally = tally
      await fault(service)
      await service.recover()
      pool.log(`${name}: ${tally}`)
      if (fault === FAULTS.deploy) check(pool, 'no call fails in a deploy', `${tally}`, tally.firstError)
    }
  } while (performance.now() < until)
  await Promise.all(service.holders.map((holder) => service.stopCalls(holder)))
  await service.recover()
}

function judgeCalls({ pool, history: { calls } }: Service): void {
  const violations = findViolations(calls)
  const confirmed = calls.filter(({ outcome }) => typeof outcome !== 'string').length
  const measured = `${violations.length} keys are not, after ${confirmed} replies to ${calls.length} calls`
  check(pool, 'the calls of each key are linearizable', measured, violations.at(0))
  if (violations.length === 0) return
  const file = join(tmpdir(), `folkmoot-history-${pool.seed}-${process.pid}.jsonl`)
  writeFileSync(file, calls.map((call) => `${JSON.stringify(call)}\n`).join(''))
  pool.log(`the history is in ${file}`)
}

/** It reads the table, since a call would open the object, and so ring an alarm that was missed. */
async function judgeAlarms({ pool, database, planned }: Service): Promise<void> {
  const query = "SELECT json_array_elements(state -> 'done') AS id FROM folkmoot_objects WHERE kind = 'tasks'"
  let missed = planned
  const hasRunAll = async (): Promise<boolean> => {
    const done = new Set((await sql(database.url(), query)).map(({ id }) => id))
    missed = planned.filter((id) => !done.has(id))
    return planned.length > 0 && missed.length === 0
  }
  const error = await eventually('all have run', hasRunAll).then(() => undefined, String)
  check(pool, 'each confirmed alarm runs', `${missed.length} of ${planned.length} have not`, error)
}

function check({ record }: StressPool, aim: string, measured: string, violation: string | undefined): void {
  if (violation === undefined) record.check(aim, measured, 'met')
  else record.check(aim, `${measured}: ${violation}`, 'not met')
}
