/** One service with all features, while some of its instances are away. Both scenarios print their table. */
import { spawn } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '../../support/eventually.ts'
import { inNamespace, type Machine } from '../../support/networks/virtual-network.ts'
import { kill, killAtExit } from '../../support/processes/child-process.ts'
import { PostgresServer } from '../../support/servers/postgres-server.ts'
import { type Case, casesOf, INSTANCES, nameOf } from '../absence/cases.ts'
import { loadLibrary } from '../absence/library.ts'
import { playCase } from '../absence/real.ts'
import { type Row, tableOf, violationsOf } from '../absence/verdict.ts'
import type { Scenario, StressPool } from '../pool.ts'

const SIMULATED_SEEDS = 20
/** These play all combinations. */
const REAL_SEEDS = 3
const REAL_SECONDS = [10, 45]

function seedsOf({ seed, steps }: StressPool, count: number): number[] {
  return Array.from({ length: steps ?? count }, (_, i) => seed + i)
}

async function playAll(
  pool: StressPool,
  cases: Case[],
  play: (played: Case) => Promise<Row[]>,
): Promise<void> {
  const { record } = pool
  record.hasFaults = false
  record.hasErrorLog = false
  const rows: Row[] = []
  for (const played of cases) {
    try {
      const own = await play(played)
      rows.push(...own)
      pool.log(violationsOf(own).join('\n    ') || `${nameOf(played)}: met`)
    } catch (error) {
      pool.log(`${nameOf(played)}: ${error}`)
      record.check('each case is played to its end', `${nameOf(played)}: ${error}`, 'not met')
    }
  }
  console.log(`\n${tableOf(rows)}`)
  const promised = rows.filter(({ isPromised }) => isPromised)
  for (const feature of new Set(promised.map((row) => row.feature))) {
    const own = rows.filter((row) => row.feature === feature)
    const violations = violationsOf(own)
    const aim = `${feature}: nothing is lost silently, doubled, reordered, revived or stuck`
    const measured = [
      `${violations.length} violations in ${own.length} runs`,
      ...violations.slice(0, 1),
    ].join(': ')
    record.check(aim, measured, violations.length === 0 ? 'met' : 'not met')
  }
}

async function startRedis(
  { ip, namespace }: Machine,
  folder: string,
  ends: (() => unknown)[],
): Promise<void> {
  const options = ['--bind', ip, '--protected-mode', 'no', '--save', '', '--dir', folder]
  const [command, ...args] = [...inNamespace(namespace), 'redis-server', ...options]
  const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  killAtExit(child)
  ends.push(() => kill(child))
  let log = ''
  child.stdout.on('data', (text) => (log += text))
  await eventually('Redis listens', () => log.includes('Ready to accept connections'))
}

export const absence: Scenario = {
  name: 'absence',
  title: 'All features in an absence',
  about: `Four simulated instances use all features through a pause, a cut and an even partition of 3 to 180 s, alone and with a deploy or a crash. It plays ${SIMULATED_SEEDS} seeds or \`--steps N\`, and takes \`--package\`.`,
  machines: 0,
  needsFirewall: false,
  duration: 15 * 60_000,
  hasFixedDuration: true,
  async play(pool) {
    // It loads Socket.IO, which the other scenarios need not wait for.
    const { simulateCase } = await import('../absence/simulated.ts')
    const library = await loadLibrary(pool.build)
    const cases = seedsOf(pool, SIMULATED_SEEDS).flatMap((seed) => casesOf(seed))
    await playAll(pool, cases, (played) => simulateCase(library, played))
  },
}

export const realAbsence: Scenario = {
  name: 'away',
  title: 'All features in an absence, with real processes',
  about: `The absences of 10 and 45 s with real TCP, PostgreSQL, a leader, and Socket.IO beside the Redis adapter. It plays ${REAL_SEEDS} seeds or \`--steps N\`, and takes \`--package\`.`,
  machines: INSTANCES + 2,
  needsFirewall: true,
  duration: 20 * 60_000,
  hasFixedDuration: true,
  async play(pool) {
    const { machines: firewall, build } = pool
    const [redis, ...hosts] = Array.from({ length: INSTANCES + 2 }, () => firewall.next())
    const ends: (() => unknown)[] = []
    try {
      const server = await PostgresServer.start({ after: (end) => ends.push(end) }, firewall.own)
      await startRedis(redis, pool.folder, ends)
      const cases = seedsOf(pool, REAL_SEEDS).flatMap((seed) => casesOf(seed, REAL_SECONDS))
      await playAll(pool, cases, async (played) => {
        const folder = mkdtempSync(join(pool.folder, 'case-'))
        const databaseUrl = server.url(await server.database())
        return playCase({ firewall, hosts, redis, databaseUrl, folder, build }, played)
      })
    } finally {
      for (const end of ends) await end()
    }
  },
}
