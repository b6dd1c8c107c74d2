/** The subject `messages`: a program runs to its end, through a disturbance. */
import type { Cluster } from 'folkmoot'
import type { SimulatedProcess, Simulation, simulate } from 'folkmoot/simulator'
import { Draws } from '../../../support/draws.ts'
import { SILENT_LOGGER } from '../builds.ts'
import type { HistoryKey } from '../compare.ts'
import { drawSizes, PROGRAMS, SETTLE_MS, Work } from './message-programs.ts'
import type { Played } from './player.ts'

const SAMPLE_INTERVAL_MS = 250
/** What is pending after this time without progress, beyond the handlers' own time, counts as lost. */
const MAX_STANDSTILL_MS = 120_000
/** Such a consumer can take nothing for 4 s. It has its own figures, so that their accepted differences hide no other. */
const SLOW_CONSUMER = { handlerMs: 1_000, pauseMs: 3_500 }

interface History {
  readonly sim: Simulation
  readonly work: Work
  /** The time that the consumer needs for all messages. */
  readonly workMs: number
  readonly pauseMs: number
  /** Messages with a lower number may have been on their way to a process that was killed. */
  firstSafeId: number
  drain?: { isDone: boolean; isLate: boolean; durationMs: number }
}

/** The builds must start alike, so this does not rely on the join of their simulators. */
async function join(sim: Simulation, nodes: readonly SimulatedProcess[]): Promise<void> {
  const seedOf = (node: SimulatedProcess) => sim.nodes[node === sim.nodes[0] ? 1 : 0].address
  await sim.settled(Promise.all(nodes.map((node) => node.cluster.join([seedOf(node)]))))
}

async function pause({ sim, work, workMs, pauseMs }: History): Promise<void> {
  await sim.advance(workMs / 16)
  work.pausedUntil = Date.now() + pauseMs
  await sim.advance(pauseMs)
}

async function restart(history: History): Promise<void> {
  const { sim, work, workMs } = history
  const consumer = sim.nodes[sim.nodes.length - 1]
  await sim.advance(workMs / 4)
  consumer.kill()
  await consumer.restart()
  await join(sim, [consumer])
  await sim.advance(SETTLE_MS)
  history.firstSafeId = work.sent
}

/** Drains and ends the member at this position, counted from the end. */
async function drain(history: History, position: number): Promise<void> {
  const { sim, work, workMs } = history
  const node = sim.nodes[sim.nodes.length - position]
  await sim.advance(workMs / 3)
  work.isStopped = true
  work.drainingMember = node.name
  const startedAt = sim.now
  const { how } = await sim.settled(node.cluster.drain())
  history.drain = { isDone: how === 'done', isLate: how === 'deadline', durationMs: sim.now - startedAt }
  await sim.settled(node.cluster.shutdown())
  node.kill()
}

const drainPublisher = (history: History): Promise<void> => drain(history, 2)
const drainConsumer = (history: History): Promise<void> => drain(history, 1)

export const DISTURBANCES: Readonly<Record<string, readonly ((history: History) => Promise<void>)[]>> = {
  calm: [],
  pause: [pause],
  restart: [restart],
  drain: [drainPublisher],
  'pause-drain': [pause, drainPublisher],
  'consumer-drain': [drainConsumer],
  'pause-consumer-drain': [pause, drainConsumer],
}

export async function playMessages(
  simulator: typeof simulate,
  { row, seed, index }: HistoryKey,
): Promise<Played> {
  const [, program, disturbance] = row.split('/')
  const { typical, draw = drawSizes, members, totalMessages } = PROGRAMS[program]
  const draws = new Draws(row, seed, index)
  const sizes = index === 0 ? typical : draw(draws)
  const pauseMs = index === 0 ? 3_000 : draws.magnitude([500, 60_000])
  const work = new Work(sizes)
  const running = new Map<SimulatedProcess, Cluster>()
  const sim: Simulation = await simulator({
    seed: draws.below(2 ** 31),
    nodes: 0,
    pool: 'apart',
    isLight: true,
    options: { logger: SILENT_LOGGER },
    program(cluster, node) {
      running.set(node, cluster)
      // The message of a handler that fails stays pending.
      cluster.on('handler-failed', () => undefined)
      members[sim.nodes.indexOf(node)](cluster, work)
    },
  })
  try {
    await join(sim, await sim.start(members.length))
    let peakBytes = 0
    setInterval(() => {
      const links = [...running].flatMap(([node, cluster]) => (node.isUp ? cluster.links() : []))
      peakBytes = Math.max(peakBytes, ...links.map(({ queuedBytes }) => queuedBytes))
    }, SAMPLE_INTERVAL_MS)
    await sim.until(() => work.sent > 0)
    const startedAt = Date.now()
    const workMs = (sizes.count * sizes.handlerMs) / sizes.concurrency
    const history: History = { sim, work, workMs, pauseMs, firstSafeId: 0 }
    for (const step of DISTURBANCES[disturbance]) await step(history)
    await finish(history)
    const lostInKill = [...work.pending.keys()].filter((id) => id < history.firstSafeId).length
    // A job that a drain has cut off also loses the parts that it has yet to publish.
    const unpublished = history.drain && totalMessages ? totalMessages(sizes) - work.sent : 0
    const lost = work.pending.size - lostInKill + unpublished
    const lostBeforeLeave = [...work.pending.keys()].filter((id) => !work.afterLeave.has(id)).length
    // A drain is short if the queue that it would have waited for was dropped before it.
    const drained = history.drain?.isDone && work.pending.size > 0 ? undefined : history.drain
    const pausedMs = work.pausedUntil > 0 ? pauseMs : 0
    const isSlowConsumer = sizes.handlerMs >= SLOW_CONSUMER.handlerMs || pausedMs >= SLOW_CONSUMER.pauseMs
    const figures = {
      [isSlowConsumer ? 'messages lost with a slow consumer' : 'lost messages']: lost,
      'lost although the drain was done': history.drain?.isDone ? lostBeforeLeave : 0,
      'lost in the kill': lostInKill,
      'handled messages': work.handled,
      // A build that loses messages has less to do, so its time and its queue are no measure.
      'seconds to finish': work.pending.size === 0 ? (work.lastHandledAt - startedAt) / 1_000 : undefined,
      'unfinished drains': drained && Number(!drained.isDone),
      [isSlowConsumer ? 'seconds to drain to a slow consumer' : 'seconds to drain']:
        drained && drained.durationMs / 1_000,
      [isSlowConsumer ? 'MiB queued for a slow consumer' : 'peak queue in MiB']:
        lost === 0 ? peakBytes / 2 ** 20 : undefined,
    }
    const drawn = Object.entries({ ...sizes, pauseMs }).map((entry) => entry.join(' '))
    // Such a consumer loses whatever is queued, so a build only has to report the loss.
    const isCutOff = DISTURBANCES[disturbance].includes(drainConsumer) && history.drain?.isLate && lost > 0
    return {
      work: drawn.join(', '),
      figures,
      unbounded: isCutOff ? ['messages lost with a slow consumer'] : [],
    }
  } finally {
    await sim.end()
  }
}

async function finish({ sim, work, workMs }: History): Promise<void> {
  const patienceMs = MAX_STANDSTILL_MS + Math.max(2 * work.sizes.handlerMs, workMs / 2)
  let progress = { count: -1, at: sim.now }
  while ((work.pending.size > 0 || work.producers > 0) && sim.now < progress.at + patienceMs) {
    if (work.sent + work.handled > progress.count) progress = { count: work.sent + work.handled, at: sim.now }
    await sim.advance(1_000)
  }
}
