/** The faults of the scenario `service`. Each round plays all of `FAULTS`, with customers visiting. */

import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../support/eventually.ts'
import type { Burst } from './contract.ts'
import type { Customers } from './customers.ts'
import type { Instance } from './instance.ts'
import { relay } from './relay.ts'
import type { Tally } from './tally.ts'

export const MIB = 2 ** 20
/** The limits of docs/reference/limits.md. */
const MAX_TOPIC_QUEUE_BYTES = 32 * MIB
const MAX_HANDLERS_PER_SENDER = 16_384
/** What the customers add to other queues while a fault lasts. */
const OTHER_TRAFFIC_BYTES = 4 * MIB
/** Longer than the time after which a publisher stops waiting for a subscriber. */
const PAUSE_MS = 2_500

/** The processes take these roles in turn. */
export interface Stage {
  victim: Instance
  sender: Instance
  bystander: Instance
  instances: readonly Instance[]
  customers: Customers
  tally: Tally
}

export type Fault = (stage: Stage) => Promise<void>

const pause: Fault = ({ victim }) => victim.paused(() => sleep(PAUSE_MS))

/** Fills one queue for a blocked process, and weighs the sender. */
function backlog(burst: Omit<Burst, 'to'>): Fault {
  return async ({ victim, sender, customers, tally }) => {
    customers.expectOverload(sender, victim)
    const before = await victim.call('counts')
    const heldBefore = await sender.call('heldBytes')
    await victim.blocked(async () => {
      await sender.call('burst', { ...burst, to: victim.name })
      const retained = (await sender.call('heldBytes')) - heldBefore
      const counted = await sender.call('queuedBytes')
      tally.measure(
        'queueMemory',
        retained <= 2 * MAX_TOPIC_QUEUE_BYTES + OTHER_TRAFFIC_BYTES,
        `${burst.count} times ${burst.bytes} bytes retain ${(retained / MIB).toFixed(1)} MiB, counted as ${(counted / MIB).toFixed(1)} MiB`,
      )
    })
    if (burst.kind === 'expired') return
    await eventually(`${victim.name} receives the backlog or a report of its loss`, async () => {
      const { archived, lost } = await victim.call('counts')
      return archived - before.archived >= burst.count || lost > before.lost
    })
  }
}

/** One sender starts handlers that hang, on many topics, with few on each. */
const flood: Fault = async ({ victim, sender, bystander, customers, tally }) => {
  const count = MAX_HANDLERS_PER_SENDER + 4_000
  customers.expectOverload(sender, victim)
  const before = await victim.call('counts')
  await victim.call('holdJobs', true)
  await sender.call('burst', { to: victim.name, kind: 'jobs', count, bytes: 64 })
  let running = 0
  await eventually(
    'the flood has started all the handlers that it can',
    async () => {
      const earlier = running
      running = (await victim.call('counts')).hanging
      return running >= MAX_HANDLERS_PER_SENDER && running === earlier
    },
    { every: 300 },
  )
  tally.measure('running', running <= MAX_HANDLERS_PER_SENDER, `${running} for ${count} messages`)
  const isServed = await customers.order(bystander, 'quick', victim)
  tally.observe('fairness', isServed, () => `${victim.name} did not serve ${bystander.name}`)
  await victim.call('holdJobs', false)
  await eventually(`${victim.name} receives the flood or a report of its loss`, async () => {
    const { jobs, lost } = await victim.call('counts')
    return jobs - before.jobs >= count || lost > before.lost
  })
}

/** Handlers throw errors that quote the payload, in a process of each kind of reporting. */
const garbage: Fault = async ({ sender, instances }) => {
  const bursts = [
    { count: 1, bytes: 100_000 },
    { count: 1_000, bytes: 20 },
  ]
  for (const receiver of instances) {
    const before = await receiver.call('counts')
    for (const burst of bursts) await sender.call('burst', { ...burst, to: receiver.name, kind: 'garbage' })
    await eventually(`${receiver.name} receives the garbage`, async () => {
      return (await receiver.call('counts')).garbage - before.garbage === bursts[0].count + bursts[1].count
    })
  }
}

export const FAULTS: Readonly<Record<string, Fault>> = {
  relay,
  garbage,
  pause,
  'small messages for a blocked process': backlog({ kind: 'archive', count: 16_000, bytes: 256 }),
  'expired requests for a blocked process': backlog({ kind: 'expired', count: 16_000, bytes: 256 }),
  'large messages for a blocked process': backlog({ kind: 'archive', count: 100, bytes: MIB }),
  flood,
}
