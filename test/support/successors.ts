/** For tests in which a member's process is replaced while gossip about the old one still spreads. */
import type { Cluster } from 'folkmoot'
import { eventually } from './eventually.ts'

/** The joins, leaves and failures of one member that the application receives from now on. */
export function comingsAndGoings(observer: Cluster, name: string): string[] {
  const events: string[] = []
  for (const type of ['join', 'leave', 'failed'] as const)
    observer.on(`member-${type}`, ({ members }) => {
      if (members.some((member) => member.name === name)) events.push(type)
    })
  return events
}

/** Resolves in the turn in which a member is reported as left, when its dead message begins to spread. */
export function reportedAsLeft(observer: Cluster, name: string): Promise<void> {
  return new Promise((resolve) =>
    observer.on('member-leave', ({ members }) => members.some((member) => member.name === name) && resolve()),
  )
}

/** Waits until these members have no alive, suspect or dead message left to send. */
export async function gossipEnded(members: readonly Cluster[]): Promise<void> {
  await eventually('gossip has ended', async () => {
    const all = await Promise.all(members.map((member) => member.stats()))
    return all.every(({ gossip }) => gossip.membership_queue === 0)
  })
}
