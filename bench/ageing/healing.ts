/** The virtual time until a partition of four members heals, when only failed members lead across it. */
import { simulate } from 'folkmoot/simulator'

export const HEALINGS = 15
const BATCH_MEMBERS = 5
const PARTITION_MS = 90_000
/** The healings are spread over the default `reconnectInterval`. */
const SPREAD_MS = 30_000

export async function meanHealingMs(oldFailed: number): Promise<number> {
  const sim = await simulate({ nodes: 4, options: { rejoin: { keepSeeds: false } }, isLight: true })
  const live = [...sim.nodes]
  const untilWhole = async () => {
    const from = sim.now
    while (live.some(({ cluster }) => cluster.members({ status: 'alive' }).length !== live.length))
      await sim.advance('250ms')
    return sim.now - from
  }
  await untilWhole()
  for (let count = 0; count < oldFailed; count += BATCH_MEMBERS) {
    const pods = await sim.start(BATCH_MEMBERS)
    await sim.advance('2s')
    for (const pod of pods) pod.kill()
    await untilWhole()
  }
  let sumMs = 0
  for (let i = 0; i < HEALINGS; i++) {
    sim.partition(live.slice(0, 2))
    await sim.advance(PARTITION_MS + (SPREAD_MS * i) / HEALINGS)
    sim.heal()
    sumMs += await untilWhole()
  }
  await sim.end()
  return sumMs / HEALINGS
}
