/** Members miss a change, because the network is down or their processes are paused. */
import { longestEventDelay } from './messages.ts'
import type { PoolFleet, PoolIncidents } from './pool-fleet.ts'

/** Cuts the cluster into halves. Returns the time until each has failed the other. */
function loseHalf(fleet: PoolFleet): number {
  const { running } = fleet
  const [near, far] = [running.slice(0, running.length >> 1), running.slice(running.length >> 1)]
  fleet.partition(far)
  return fleet.untilAgreed(near, far)
}

/** One member joins the other side, so that the time does not depend on reconnects. */
function reunite(fleet: PoolFleet): void {
  const { running, world } = fleet
  fleet.heal()
  world.join(running[0], running[running.length - 1])
}

const missTags =
  (outageMs: number, isPaused = false) =>
  async (fleet: PoolFleet) => {
    const [absent] = fleet.pick(1)
    const resume = fleet.pause(isPaused ? [absent] : [])
    fleet.after(1, () => fleet.changeTags(fleet.running[0]))
    await fleet.split([absent], [outageMs, outageMs])
    resume()
  }

export const OUTAGES = {
  'halves-part': loseHalf,
  /** These two follow a partition. */
  heal: (fleet) => fleet.heal(),
  reunion: reunite,

  /** Counts the failures that members other than Serf agents report from one second after the healing. */
  async 'heal-in-doubt'(fleet) {
    const observers = new Set(
      fleet.running.filter(({ settings }) => !settings.withoutLinks).map(({ name }) => name),
    )
    let reports = 0
    fleet.heal()
    await fleet.advance(1_000)
    fleet.onTransition = ({ kind, observer }) => {
      if (kind === 'failed' && observers.has(observer)) reports++
    }
    await fleet.advance(15_000)
    return reports
  },

  async 'halves-part-briefly'(fleet) {
    fleet.partition(fleet.pickShare(1 / 2))
    await fleet.advance(10_000)
    return 0
  },

  /** For longer than memberlist keeps a dead member. */
  async 'halves-forget'(fleet) {
    const tookMs = loseHalf(fleet)
    await fleet.advance(45_000)
    return tookMs
  },

  async 'crash-in-outage'(fleet) {
    const [absent, victim] = fleet.pick(2)
    fleet.after(1, () => fleet.kill([victim]))
    await fleet.split([absent], [3_000, 3_000])
  },

  'tags-in-short-outage': missTags(1_500),
  'tags-in-outage': missTags(7_000),
  'tags-in-pause': missTags(7_000, true),

  /** The time of the slowest of 20 changes. */
  async 'many-tags'(fleet) {
    let longestMs = 0
    for (let i = 0; i < 20; i++) {
      fleet.changeTags(fleet.pick(1)[0])
      longestMs = Math.max(longestMs, await fleet.converge())
      await fleet.wait([1_000, 2_000])
    }
    return longestMs
  },

  /** A member sleeps until the others have forgotten one whose host was lost meanwhile. */
  async 'long-sleep'(fleet) {
    const [sleeper, lost] = fleet.pick(2)
    const wake = fleet.pause([sleeper])
    fleet.unplug([lost])
    await fleet.split([sleeper], [80_000, 90_000])
    fleet.unplug([])
    wake()
  },

  /** Three members sleep while another is replaced. Counts the `member-join` events about the one that has left. */
  async 'deploy-in-sleep'(fleet) {
    const [leaver, ...sleepers] = fleet.pick(4)
    const wake = fleet.pause(sleepers)
    fleet.partition(sleepers)
    await fleet.leave([leaver])
    await fleet.advance(70_000)
    await fleet.add(3)
    fleet.partition(sleepers)
    await fleet.advance(3_000)
    let joins = 0
    fleet.onTransition = ({ kind, name }) => {
      if (kind === 'join' && name === leaver.name) joins++
    }
    fleet.heal()
    wake()
    await fleet.converge()
    return joins
  },

  /** Each member sends an event during a partition. The time from right lists until all have all events. */
  async 'events-in-split'(fleet) {
    let [sentAt, rightAt] = [0, 0]
    const delayMs = await longestEventDelay(fleet, async (send) => {
      fleet.partition(fleet.pickShare(1 / 2))
      await fleet.advance(20_000)
      sentAt = fleet.now
      for (const node of fleet.running) send(node)
      await fleet.advance(20_000)
      fleet.heal()
      await fleet.converge()
      rightAt = fleet.now
    })
    return Math.max(0, sentAt + delayMs - rightAt)
  },
} satisfies PoolIncidents
