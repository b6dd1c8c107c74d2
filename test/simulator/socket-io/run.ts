/** One seed: three servers and an emitter send through random faults. It uses only the public API. */
import assert from 'node:assert/strict'
import type { Cluster } from 'folkmoot'
import { type SimulatedProcess, type Simulation, simulate } from 'folkmoot/simulator'
import type { Server } from 'socket.io'
import { SeededRandom } from '../../../src/util/random.ts'
import { Client, closeServer, startServer } from './web.ts'

const STEPS = 5
/** Covers the replacement of a dead link, a fetch that fails, and the pause between two rounds of reconnects. */
const RECOVERY_MS = 60_000

/** The index of a sender, and that of its broadcast. */
type News = [number, number]

/** A process from its start to its end. */
interface Life {
  readonly node: SimulatedProcess
  readonly io: Server
  readonly startedAt: number
  readonly sentAt: number[]
  /** The `serverSideEmit()` that goes with each broadcast. */
  readonly notes: News[]
  readonly visits: { readonly client: Client; readonly since: number }[]
  isSending: boolean
  /** `abruptly`: by a crash, or during another fault, so that its last operations can be lost. */
  ended?: 'abruptly' | 'in order'
}

class Run {
  readonly sim: Simulation
  readonly random: SeededRandom
  readonly counts: Record<string, number> = {}
  readonly lives: Life[] = []
  readonly paused = new Set<SimulatedProcess>()
  /** Whether each fault is short and ends before the next one, so that no client may be disconnected. */
  readonly isMild: boolean

  constructor(sim: Simulation) {
    this.sim = sim
    this.random = new SeededRandom(sim.seed)
    this.isMild = sim.seed % 2 === 0
  }

  get running(): Life[] {
    return this.lives.filter(({ ended }) => ended === undefined)
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.random.below(items.length)]
  }

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1
  }

  async program(cluster: Cluster, node: SimulatedProcess): Promise<void> {
    const { sim } = this
    const startedAt = sim.now
    const emitOnly = sim.nodes.indexOf(node) === 3
    const io = await startServer(cluster, { emitOnly })
    const life: Life = { node, io, startedAt, sentAt: [], notes: [], visits: [], isSending: true }
    const id = this.lives.push(life) - 1
    io.on('note', (note) => life.notes.push(note))
    cluster.on('messages-lost', () => this.count('messages-lost'))
    const connect = () => {
      if (life.ended !== undefined) return
      const client = new Client(io).once('close', () => setTimeout(connect, 1_000))
      life.visits.push({ client, since: sim.now + 1 })
    }
    if (!emitOnly) connect()
    // Long silences leave a lost operation without a successor.
    const send = () => {
      if (!life.isSending) return
      const news = [id, life.sentAt.push(sim.now) - 1]
      io.serverSideEmit('note', news)
      io.emit('news', news, '안녕하세요')
      setTimeout(send, 2 + this.random.below(this.pick([100, 1_000, 10_000])))
    }
    setTimeout(send, 2)
  }

  async restart({ node }: Life): Promise<void> {
    node.kill()
    await this.sim.settled(node.boot())
    this.join(node)
  }

  join(node: SimulatedProcess): void {
    const seeds = this.sim.nodes.filter((other) => other !== node).map(({ address }) => address)
    node.cluster.join(seeds).catch(() => undefined)
  }

  async recover(milliseconds: number): Promise<void> {
    const { sim } = this
    sim.heal()
    for (const node of this.paused) node.resume()
    this.paused.clear()
    const isWhole = () =>
      sim.nodes.every(({ cluster }) => cluster.members({ status: 'alive' }).length === sim.nodes.length)
    await sim.until(() => isWhole() && this.running.length === sim.nodes.length, '10m')
    await sim.advance(milliseconds)
  }

  check(): void {
    for (const life of this.lives) {
      const { name } = life.node
      for (const [id, { sentAt }] of this.lives.entries()) {
        const notes = indexesOf(life.notes, id, `${name} has run`)
        // A message that was on its way at the start arrives too.
        if (notes.length > 0)
          assert.ok(sentAt[notes[0]] > life.startedAt - 1_000, `${name} has run an old one`)
        for (const { client } of life.visits) indexesOf(client.news as News[], id, `a client of ${name} has`)
      }
      if (life.visits.length > 1) this.count('reconnect')
      if (this.isMild) assert.ok(life.visits.length <= 1, `${name} has disconnected its client`)
    }
    for (const { node, visits } of this.running) {
      const visit = visits.at(-1)
      if (visit === undefined) continue
      assert.ok(visit.client.isConnected, `the client of ${node.name} stays away`)
      for (const [id, { sentAt, ended }] of this.lives.entries()) {
        const received = new Set(indexesOf(visit.client.news as News[], id, ''))
        const end = ended === 'abruptly' ? Math.max(-1, ...received) : sentAt.length
        const missed = sentAt.findIndex((at, i) => at > visit.since && i < end && !received.has(i))
        assert.equal(missed, -1, `the client of ${node.name} lacks broadcast ${missed} of sender ${id}`)
      }
    }
  }

  async assertReleased(): Promise<void> {
    const { sim, running } = this
    for (const life of running) life.ended = 'in order'
    for (const { io } of running) await sim.settled(closeServer(io))
    await sim.advance('5s')
    for (const { cluster } of sim.nodes) {
      assert.deepEqual([cluster.eventNames(), cluster.listenerCount('messages-lost')], [['messages-lost'], 1])
      for (const topic of ['socket.io', 'socket.io/missed'])
        assert.equal((await sim.settled(cluster.subscribers(topic))).length, 0, topic)
    }
    // A message that is still held would keep a drain from ending.
    for (const { cluster } of sim.nodes) assert.equal((await sim.settled(cluster.drain())).how, 'done')
  }
}

/** The indexes of one sender's news, which must have come once and in order. */
function indexesOf(news: readonly News[], sender: number, subject: string): number[] {
  const indexes = news.filter(([id]) => id === sender).map(([, index]) => index)
  const misplaced = indexes.find((index, i) => index <= indexes[i - 1])
  assert.equal(misplaced, undefined, `${subject} ${misplaced} of sender ${sender} twice or too late`)
  return indexes
}

const FAULTS: Readonly<Record<string, (run: Run, life: Life) => unknown>> = {
  pause(run, { node }) {
    node.pause()
    run.paused.add(node)
  },
  partition({ sim }, { node }) {
    sim.partition(
      [node],
      sim.nodes.filter((other) => other !== node),
    )
  },
  async crash(run, life) {
    life.ended = 'abruptly'
    life.node.kill()
    await run.sim.advance(run.pick([0, 300, 20_000]))
    await run.restart(life)
  },
  async deploy(run, life) {
    life.ended = run.isMild ? 'in order' : 'abruptly'
    life.isSending = false
    await run.sim.settled(life.node.cluster.drain({ until: () => closeServer(life.io) }))
    await run.restart(life)
  },
}

export const FAULT_NAMES = Object.keys(FAULTS)

/** Throws if a guarantee is broken. Returns how often each thing has happened. */
export async function runServers(seed: number): Promise<Record<string, number>> {
  let run: Run | undefined
  const quiet = () => undefined
  const logger = { debug: quiet, info: quiet, warn: quiet, error: quiet }
  const program = (cluster: Cluster, node: SimulatedProcess) => void run?.program(cluster, node)
  const sim = await simulate({ seed, nodes: 0, options: { logger }, program })
  try {
    run = new Run(sim)
    await sim.start(4)
    await run.recover(1_000)
    for (let step = 0; step < STEPS; step++) {
      const name = run.pick(FAULT_NAMES)
      const awake = run.running.filter(({ node }) => !run?.paused.has(node))
      if (awake.length === 0) break
      run.count(name)
      await FAULTS[name](run, run.pick(awake))
      await sim.advance(run.pick(run.isMild ? [3_000, 16_000, 30_000] : [500, 16_000, 16_000, 130_000]))
      // The last fault has no later broadcast that would show a jump.
      if (step === STEPS - 1) break
      if (run.isMild || run.random.below(2) === 0) await run.recover(15_000)
    }
    for (const life of run.running) life.isSending = false
    await run.recover(RECOVERY_MS)
    run.check()
    await run.assertReleased()
    return run.counts
  } finally {
    await sim.end()
  }
}
