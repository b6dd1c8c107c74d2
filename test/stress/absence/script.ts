/**
 * One case, in the simulator or with real processes:
 *
 *     start | traffic | absence ... deploy or crash ... | until all list each other | traffic | quiet | audit | probe
 */
import type { SeededRandom } from '../../../src/util/random.ts'
import { now } from '../deploy/journal.ts'
import { type Case, INSTANCES } from './cases.ts'
import type { Feature } from './feature.ts'
import type { Line } from './history.ts'
import { processName } from './service.ts'
import { judge, type Row, violationsOf } from './verdict.ts'

const TRAFFIC_BEFORE_MS = 5_000
/** From the time when all instances list each other. */
const TRAFFIC_AFTER_MS = 4_000
/** The time without traffic before each audit. After the first, no call may fail. */
const QUIET_MS = 12_000
/** Repairs and reconnects must have ended by the last one. */
const MAX_AUDITS = 4
/** A longer absence has no more traffic than one of this length. */
const FULL_TRAFFIC_SECONDS = 30

export interface Launch {
  /** A new host has a new name and address. */
  readonly host: number
  readonly number: number
  readonly slowdown: number
}

export type Command = 'begin' | 'stop' | 'report' | 'probe' | 'drain'

export interface Stage {
  readonly features: readonly Feature[]
  write(line: Line): void
  read(): readonly Line[]
  /** Loads a process for each later start, so that a start takes only as long as its join. */
  prepare?(hosts: readonly number[]): Promise<unknown>
  /** Resolves when the service is ready. */
  start(launch: Launch): Promise<void>
  tell(host: number, command: Command): Promise<void>
  kill(host: number): unknown
  /** Returns a function that resumes it. */
  pause(host: number): Promise<() => void>
  /** Separates these hosts from all others, also from later ones. Returns a function that heals the network. */
  separate(hosts: readonly number[]): () => void
  wait(milliseconds: number): Promise<unknown>
  /** Waits until each of these hosts lists as many members. */
  meet(hosts: readonly number[]): Promise<unknown>
}

export async function perform(stage: Stage, played: Case, random: SeededRandom): Promise<Row[]> {
  const { fault, seconds, incident } = played
  const slowdown = Math.max(1, seconds / FULL_TRAFFIC_SECONDS)
  /** The number of the process on each host. */
  const running = new Map<number, number>()
  let started = 0
  const start = (host: number) => {
    running.set(host, ++started)
    return stage.start({ host, number: started, slowdown })
  }
  const end = async (host: number, how: 'crash' | 'deploy') => {
    if (how === 'deploy') await stage.tell(host, 'drain')
    await stage.kill(host)
    stage.write({ at: now(), process: processName(running.get(host) ?? 0), fact: { type: 'end', how } })
    running.delete(host)
  }
  const replace = async (host: number) => {
    await start(host)
    await stage.tell(host, 'begin')
  }

  const hosts: number[] = []
  for (let host = 0; host < INSTANCES; host++) hosts.splice(random.below(host + 1), 0, host)
  const victim = hosts[INSTANCES - 1]
  const successor = random.below(2) === 0 ? INSTANCES : victim
  await stage.prepare?.(incident === 'alone' ? hosts : [...hosts, successor])
  for (let host = 0; host < INSTANCES; host++) await start(host)
  await stage.meet(hosts)
  // The first to begin is the leader, and it will be away.
  for (const host of hosts) {
    await stage.tell(host, 'begin')
    await stage.wait(random.below(250) + 250)
  }
  await stage.wait(TRAFFIC_BEFORE_MS)

  const away = hosts.slice(0, fault === 'partition' ? INSTANCES / 2 : 1)
  const undo = fault === 'pause' ? await stage.pause(away[0]) : stage.separate(away)
  let isOver = false
  setTimeout(() => {
    undo()
    isOver = true
  }, seconds * 1_000)
  await stage.wait(seconds * (300 + random.below(400)))
  if (incident === 'deploy' && successor !== victim) {
    await replace(successor)
    await end(victim, incident)
  } else if (incident !== 'alone') {
    await end(victim, incident)
    await replace(successor)
  }
  while (!isOver) await stage.wait(250)

  const survivors = [...running.keys()]
  await stage.meet(survivors)
  await stage.wait(TRAFFIC_AFTER_MS)
  const tellAll = async (command: Command) => {
    for (const host of survivors) await stage.tell(host, command)
  }
  await tellAll('stop')
  for (let audit = 1; audit <= MAX_AUDITS; audit++) {
    await stage.wait(QUIET_MS)
    if (audit === 1) stage.write({ at: now(), process: 'script', fact: { type: 'recovered' } })
    await tellAll('report')
    if (violationsOf(judge(played, stage.features, stage.read())).length === 0) break
  }
  // In virtual time, the last report would otherwise have the same time as this line.
  await stage.wait(1)
  stage.write({ at: now(), process: 'script', fact: { type: 'audited' } })
  await tellAll('probe')
  return judge(played, stage.features, stage.read())
}
