/** The incidents that any fleet can play, and so any release. */
import type { Fleet } from './fleet.ts'

export type Step = (fleet: Fleet) => unknown

const crash: Step = (fleet) => fleet.kill(fleet.pick(1))
const loseZone: Step = (fleet) => fleet.unplug(fleet.pickShare(1 / 3))
const duringDeploy =
  (incident: Step): Step =>
  async (fleet) => {
    const replaced = fleet.pickShare(1 / 3)
    await fleet.leave(replaced)
    await fleet.add(replaced.length)
    await fleet.wait([100, 1_500])
    incident(fleet)
  }

export const BASIC_INCIDENTS = {
  nothing: (fleet) => fleet.advance(60_000),
  crash,
  'third-crashes': (fleet) => fleet.kill(fleet.pickShare(1 / 3)),
  'most-crash': (fleet) => fleet.kill(fleet.pickShare(0.8)),
  'host-lost': (fleet) => fleet.unplug(fleet.pick(1)),
  'zone-lost': loseZone,
  'crash-in-deploy': duringDeploy(crash),
  'zone-lost-in-deploy': duringDeploy(loseZone),
  async 'zone-replaced'(fleet) {
    const size = fleet.running.length
    loseZone(fleet)
    await fleet.wait([0, 6_000])
    await fleet.add(size - fleet.running.length)
  },
  'scale-out': (fleet) => fleet.add(Math.min(20, fleet.running.length)),
  'scale-in': (fleet) => fleet.leave(fleet.pickShare(1 / 2)),
  tags: (fleet) => fleet.changeTags(fleet.pick(1)[0]),
  async 'crash-restart'(fleet) {
    const crashed = fleet.pickShare(1 / 3)
    fleet.kill(crashed)
    await fleet.wait([0, 3_000])
    for (const node of crashed) await fleet.restart(node)
  },
  'short-split': (fleet) => fleet.split(fleet.pickShare(1 / 2), [5_000, 20_000]),
  'long-split': (fleet) => fleet.split(fleet.pickShare(1 / 2), [60_000, 90_000]),
  /** A laptop is closed, and misses the crash of another member. */
  async sleep(fleet) {
    const [laptop, ...victims] = fleet.pick(2)
    const wake = fleet.pause([laptop])
    fleet.after(1_000, () => fleet.kill(victims))
    await fleet.split([laptop], [10_000, 90_000])
    wake()
  },
  /** A migration of the virtual machines, which one of them does not survive. */
  async 'freeze-all'(fleet) {
    const thaw = fleet.pause(fleet.running)
    await fleet.wait([2_000, 10_000])
    fleet.unplug(fleet.pick(1))
    thaw()
  },
} satisfies Record<string, Step>
