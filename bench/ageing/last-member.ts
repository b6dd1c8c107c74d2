/** The virtual time until a member lists all others as failed, after their hosts have vanished. */
import { dropAnnouncements } from '../../src/simulator/preformed-pool.ts'
import { World } from '../../test/support/simulated/simulator.ts'

const MIN_PREFORMED_MEMBERS = 20
const SETTLE_MS = 3_000
const POLL_INTERVAL_MS = 100
const LIMIT_MS = 600_000

export function msUntilAlone(members: number): number {
  let failures = 0
  const world = new World({
    seed: 1,
    handling: 'share',
    applications: 'light',
    options: { compression: false },
    keep({ kind }) {
      if (kind === 'failed') failures += 1
      return false
    },
  })
  const [last, ...others] =
    members < MIN_PREFORMED_MEMBERS ? world.pool(members) : world.preformedPool(members)
  if (members >= MIN_PREFORMED_MEMBERS) dropAnnouncements([last, ...others])
  world.run(SETTLE_MS)
  world.split([last], others)
  for (const node of others) node.kill()
  return Math.min(
    LIMIT_MS,
    world.runUntilEvery(POLL_INTERVAL_MS, () => failures === others.length, LIMIT_MS),
  )
}
