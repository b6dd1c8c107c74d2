/** The rows that run in virtual time. Their figures depend only on the build and the seed. */
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { cacheDirectory } from '../../../support/cache.ts'
import type { Scope } from '../../../support/servers/programs.ts'
import { BASIC_INCIDENTS } from '../../../support/simulated/incidents/basic.ts'
import { CONDITIONS } from '../../../support/simulated/incidents/conditions.ts'
import { type Build, type Program, specifierOf, startProgram } from '../builds.ts'
import type { Figures, HistoryKey, Row } from '../compare.ts'
import { PROGRAMS } from './message-programs.ts'
import { DISTURBANCES } from './messages.ts'
import type { Controls, Played } from './player.ts'

function messageTolerances(name: string): Row['tolerances'] {
  // When a deadline cuts off a drain, chance decides whether one more message has fitted into the window.
  const loss = { factor: 1.25, margin: 1, keepsZero: true }
  const losses = { 'lost messages': loss, 'messages lost with a slow consumer': loss }
  const always = {
    ...losses,
    'peak queue in MiB': { factor: 1.5, margin: 2 },
    'MiB queued for a slow consumer': { factor: 1.5, margin: 2 },
  }
  if (name.endsWith('drain'))
    return {
      ...always,
      // A drain may cut off a cycle or a slow consumer, but only if its result says so.
      ...(/^cycle\/|consumer-drain$/.test(name) && { 'lost although the drain was done': loss }),
      'unfinished drains': { factor: 1, margin: 0 },
      'seconds to drain': { factor: 1.25, margin: 2 },
      'seconds to drain to a slow consumer': { factor: 1.25, margin: 2 },
    }
  if (name.endsWith('restart'))
    return {
      // The queue of a cycle shows only how far it had got at the kill: a deadlocked build has the shortest.
      ...(name.startsWith('cycle/') ? losses : always),
      'lost in the kill': { factor: 1.5, margin: 10, minShare: 0.5 },
      'handled messages': { factor: 1.25, margin: 10, isHigherBetter: true, minShare: 0.5 },
    }
  return {
    ...always,
    'handled messages': { factor: 1.1, margin: 0, isHigherBetter: true },
    'seconds to finish': { factor: 1.25, margin: 5 },
  }
}

const MEMBERSHIP = {
  histories: 4,
  maxHistories: 24,
  tolerances: {
    'seconds until right': { factor: 1.25, margin: 0.5, minShare: 0.6 },
    'false reports': { factor: 1.5, margin: 0.5, minShare: 0.25 },
    'datagrams in kB': { factor: 1.3, margin: 5, minShare: 0.6 },
    connections: { factor: 1.5, margin: 5, minShare: 0.6 },
  },
} as const

/** The modules that determine the figures of the baseline, by subject. */
const WORK_MODULES: Readonly<Record<string, readonly string[]>> = {
  messages: ['messages', 'message-programs'],
  membership: [
    'membership',
    ...['basic', 'conditions', 'fleet', 'public-fleet'].map(
      (name) => `../../../support/simulated/incidents/${name}`,
    ),
  ],
}
const COMMON_MODULES = ['player', '../../../support/draws', '../../../../src/util/random']

export function simulatedRows(scope: Scope): Row[] {
  const players = new Map<string | undefined, Promise<Program<Controls>>>()
  const simulate = async (build: Build, key: HistoryKey): Promise<Played> => {
    const player =
      players.get(build.folder) ??
      startProgram<Controls>(scope, new URL('./player.js', import.meta.url), build)
    players.set(build.folder, player)
    return (await player).calls.call('play', specifierOf(build, 'simulator'), key)
  }
  const play: Row['play'] = async (builds, key) => {
    const played: Played[] = []
    for (const build of builds) played.push(await cached(build, key, simulate))
    const unbounded = played.find((_, i) => builds[i].isBaseline)?.unbounded ?? []
    return { work: played[0].work, figures: played.map(({ figures }) => without(figures, unbounded)) }
  }
  const cross = (first: object, second: object): string[] =>
    Object.keys(first).flatMap((one) => Object.keys(second).map((other) => `${one}/${other}`))
  return [
    ...cross(PROGRAMS, DISTURBANCES).map((name) => ({
      name: `messages/${name}`,
      tolerances: messageTolerances(name),
      histories: 6,
      maxHistories: 24,
    })),
    ...cross(CONDITIONS, BASIC_INCIDENTS).map((name) => ({ name: `membership/${name}`, ...MEMBERSHIP })),
  ].map((row) => ({ ...row, play }))
}

function without(figures: Figures, names: readonly string[]): Figures {
  return Object.fromEntries(Object.entries(figures).filter(([name]) => !names.includes(name)))
}

/** The baseline never changes, so its figures are kept for as long as the work stays the same. */
async function cached(
  build: Build,
  key: HistoryKey,
  simulate: (build: Build, key: HistoryKey) => Promise<Played>,
): Promise<Played> {
  if (!build.isBaseline) return await simulate(build, key)
  const hash = createHash('sha256').update(JSON.stringify([build, key, process.version]))
  for (const name of [...WORK_MODULES[key.row.split('/')[0]], ...COMMON_MODULES])
    hash.update(readFileSync(join(import.meta.dirname, `${name}.js`)))
  const directory = cacheDirectory('comparison')
  const file = join(directory, hash.digest('hex'))
  if (existsSync(file)) return JSON.parse(readFileSync(file, 'utf8'))
  const played = await simulate(build, key)
  mkdirSync(directory, { recursive: true })
  writeFileSync(`${file}.${process.pid}`, JSON.stringify(played))
  renameSync(`${file}.${process.pid}`, file)
  return played
}
