/**
 * The faults of the scenario `service` that break links. They come after the other rounds, whose
 * rules allow no failed request.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../support/eventually.ts'
import { between } from '../network.ts'
import type { StressPool } from '../pool.ts'
import type { Rule } from './contract.ts'
import type { Stage } from './faults.ts'
import type { Instance } from './instance.ts'

/** The guide's 10 s, and as much again for a busy machine. */
const MAX_REPLACEMENT_MS = 20_000
const PARTITION_MS = 8_000
const POST = { room: 0, bytes: 100, behavior: 'quick' } as const

interface Outage {
  rule: Rule
  needsFirewall: boolean
  play(stage: Stage, pool: StressPool): Promise<void>
}

/** Resolves to the time until a request is served. Earlier ones may fail. */
async function timeToServe(sender: Instance, receiver: Instance): Promise<number> {
  const startedAt = performance.now()
  await eventually(`${receiver.name} serves ${sender.name}`, () => sender.call('isServedBy', receiver.name))
  return performance.now() - startedAt
}

/** The new process has the same address and tags. */
async function restart({ victim, instances, tally }: Stage): Promise<void> {
  const others = instances.filter((instance) => instance !== victim)
  for (const [rule, count] of await victim.call('tally')) tally.add(rule, count)
  for (const other of others) await other.call('takeRestarts')
  const id = await victim.restart()
  await victim.call('join', others[0].address)
  for (const other of others) {
    const events: string[] = []
    await eventually(`${other.name} reports the restart`, async () => {
      events.push(...(await other.call('takeRestarts')))
      return events.length >= 2
    })
    const isExact = events.join() === `restart ${victim.name} ${id},resync ${victim.name}`
    tally.observe('restart', isExact, () => `${other.name} saw ${events}`)
    await timeToServe(other, victim)
  }
}

/** A firewall forgets the open connections to a member's port. New ones pass. */
async function dropFlows({ victim, sender, tally }: Stage, { machines }: StressPool): Promise<void> {
  await timeToServe(sender, victim)
  const ports = sender.portsConnectedTo(victim)
  machines.drop(
    'flows',
    ports.flatMap((port) =>
      between([sender.machine], [victim.machine]).map((rule) => ({ ...rule, protocol: 'tcp', port })),
    ),
  )
  const took = await timeToServe(sender, victim).finally(() => machines.drop('flows', []))
  const measured = `served after ${(took / 1000).toFixed(1)} s, with ${ports.length} flows dropped`
  tally.measure('droppedFlow', ports.length > 0 && took <= MAX_REPLACEMENT_MS, measured)
}

/** Both sides publish. The recovery afterwards finds posts that are missing without a report. */
async function partition(stage: Stage, { machines }: StressPool): Promise<void> {
  const { victim, sender, instances, customers, tally } = stage
  const others = instances.filter((instance) => instance !== victim).map(({ machine }) => machine)
  machines.drop('partition', between([victim.machine], others))
  const posts = instances.map((instance) => customers.post(instance, POST))
  const isCut = !(await sender.call('isServedBy', victim.name))
  await sleep(PARTITION_MS)
  machines.drop('partition', [])
  await Promise.all(posts)
  const took = Math.max(await timeToServe(sender, victim), await timeToServe(victim, sender))
  const measured = `served ${(took / 1000).toFixed(1)} s after it`
  tally.measure('partition', isCut && took <= MAX_REPLACEMENT_MS, isCut ? measured : 'nothing was cut')
}

export const OUTAGES: Readonly<Record<string, Outage>> = {
  'a quick restart': { rule: 'restart', needsFirewall: false, play: restart },
  'a dropped TCP flow': { rule: 'droppedFlow', needsFirewall: true, play: dropFlows },
  'a partition': { rule: 'partition', needsFirewall: true, play: partition },
  'another quick restart': { rule: 'restart', needsFirewall: false, play: restart },
}
