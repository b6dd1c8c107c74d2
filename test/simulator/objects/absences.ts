/** A service with lists in memory, whose instances all call them while one is away. */
import type { TestContext } from 'node:test'
import { objects } from 'folkmoot/objects'
import { type SimulatedProcess, type Simulation, simulate } from 'folkmoot/simulator'
import { keysOf } from './scene.ts'

const KEYS = keysOf(24)
const CALL_INTERVAL_MS = 300

export const ABSENCES = {
  paused(_: Simulation, node: SimulatedProcess) {
    node.pause()
    return () => node.resume()
  },
  'cut off'(sim: Simulation, node: SimulatedProcess) {
    sim.partition([node])
    return () => sim.heal()
  },
}

export interface Absence {
  readonly seed: number
  readonly nodes: number
  readonly how: keyof typeof ABSENCES
  readonly milliseconds: number
  /** When another instance drains and restarts, counted from the start of the absence. */
  readonly deployAtMs?: number
}

/** Resolves with the confirmed IDs that the lists lack, and those that they have although their calls have not run. */
export async function playAbsence(t: TestContext, { seed, nodes, how, milliseconds, deployAtMs }: Absence) {
  const [confirmed, refused] = [new Set<number>(), new Set<number>()]
  const readers = new Map<string, () => Promise<number[][]>>()
  let [lastId, isCalling] = [0, true]
  const sim = await simulate({
    seed,
    nodes,
    options: { ready: false, logger: { debug() {}, info() {}, warn() {}, error() {} } },
    async program(cluster, { name }) {
      const lists = objects(cluster, 'lists', {
        initial: { ids: [] as number[] },
        methods: { add: (list, id: number) => list.ids.push(id), read: (list) => list.ids },
      })
      readers.set(name, () => Promise.all(KEYS.map((key) => lists.get(key).read())))
      await cluster.setReady()
      setInterval(() => {
        if (!isCalling || cluster.localMember().tags.draining) return
        const id = ++lastId
        const added = lists.get(KEYS[Math.floor(Math.random() * KEYS.length)]).add(id)
        added.then(
          () => confirmed.add(id),
          (error) => error.mayHaveRun === false && refused.add(id),
        )
      }, CALL_INTERVAL_MS)
    },
  })
  t.after(() => sim.end())
  const [reader, deployed, away] = [sim.nodes[0], sim.nodes[1], sim.nodes[nodes - 1]]
  await sim.advance('6s')
  const endsAt = sim.now + milliseconds
  setTimeout(ABSENCES[how](sim, away), milliseconds)
  if (deployAtMs !== undefined) {
    await sim.advance(deployAtMs)
    await sim.settled(deployed.cluster.drain().finally(() => deployed.cluster.shutdown()))
    deployed.kill()
    await deployed.restart()
  }
  await sim.advance(Math.max(0, endsAt - sim.now) + 4_000)
  isCalling = false
  await sim.advance('16s')
  const found = new Set((await sim.settled(readers.get(reader.name)?.() ?? Promise.reject())).flat())
  return {
    confirmed: confirmed.size,
    lost: [...confirmed].filter((id) => !found.has(id)),
    ranAlthoughRefused: [...refused].filter((id) => found.has(id)),
  }
}
