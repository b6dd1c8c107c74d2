/** What happens to the holders and to their database. Each fault has ended when its function resolves. */
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../support/eventually.ts'
import { freeze } from '../../support/processes/child-process.ts'
import { between } from '../network.ts'
import { type Holder, RECOVERY_MS, type Service } from './service.ts'

/** With these, a crash loses each commit that has not asked to be flushed. */
export const LAZY_COMMITS = ['synchronous_commit=off', 'wal_writer_delay=10s']
/** The others take the keys of a hung holder within this time. */
const FREEZE_MS = 10_000
const OUTAGE_MS = 3_000

function victimOf({ holders, pool }: Service): Holder {
  return holders[pool.random.below(holders.length)]
}

export const FAULTS = {
  async deploy(service: Service): Promise<void> {
    const [old] = service.holders
    await service.start(old.machine)
    await service.drain(old)
  },

  async kill(service: Service): Promise<void> {
    const victim = victimOf(service)
    await service.kill(victim)
    await service.start(victim.machine)
  },

  async freeze(service: Service): Promise<void> {
    const { child } = victimOf(service)
    await freeze(child)
    await sleep(FREEZE_MS)
    child.kill('SIGCONT')
  },

  /** It lasts until both sides have served the same keys for a while. */
  async partition(service: Service): Promise<void> {
    const { holders, pool, tally } = service
    const { machine } = victimOf(service)
    const others = holders.map((holder) => holder.machine).filter((one) => one !== machine)
    pool.machines.drop('partition', between([machine], others))
    await eventually('copies are stale', () => tally.failures.stale >= 100, { within: RECOVERY_MS })
    pool.machines.drop('partition', [])
  },

  async 'database crash'({ database }: Service): Promise<void> {
    await database.crash()
    await sleep(OUTAGE_MS)
    await database.restart(...LAZY_COMMITS)
  },
}
