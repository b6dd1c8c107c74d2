/** A web service on the packed package, judged by what its users and operators can observe. */
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../support/eventually.ts'
import type { Scenario, StressPool } from '../pool.ts'
import type { Reporting } from '../service/application.ts'
import { RULES } from '../service/contract.ts'
import { Customers } from '../service/customers.ts'
import { FAULTS, MIB, type Stage } from '../service/faults.ts'
import { Instance } from '../service/instance.ts'
import { OUTAGES } from '../service/outages.ts'
import { installPacked } from '../service/packed.ts'
import { type Count, Tally } from '../service/tally.ts'

const REPORTING: readonly Reporting[] = ['listener', 'logger', 'warnings', 'listener', 'logger']
/** It only ends a run that has failed. */
const BOUND_MS = 60_000
const MAX_CALM_MS = 5_000
/** Links, their topics and compiled code, which a process does not have at its start. */
const MAX_GROWTH_BYTES = 16 * MIB
const MAX_LOG_LINES_AT_ONCE = 100
const MAX_LOG_LINES_PER_SECOND = 1

export const service: Scenario = {
  name: 'service',
  title: 'A web service with tenants',
  about:
    'Five Fastify processes keep a tenant in AsyncLocalStorage, send JSON to owners and publish on 2,000 topics. Some handlers are slow or throw. In turn, the processes are paused, blocked with a backlog, flooded and sent garbage. Then two restart quickly. In network namespaces, a TCP flow is dropped and a process is partitioned too. `--package` selects the build.',
  machines: REPORTING.length,
  needsFirewall: false,
  duration: 60_000,
  async play(pool) {
    const tally = new Tally()
    try {
      await playRounds(pool, await start(pool, tally), tally)
    } finally {
      const counts = new Map<string, Count>(tally.counts)
      for (const [rule, aim] of Object.entries(RULES)) {
        if (Object.values(OUTAGES).some((outage) => outage.rule === rule && !canPlay(outage, pool))) continue
        const { observed = 0, broken = 0, example = '' } = counts.get(rule) ?? {}
        const measured = `${broken} violations in ${observed}${example === '' ? '' : `: ${example}`}`
        pool.record.check(aim, measured, observed > 0 && broken === 0 ? 'met' : 'not met')
      }
    }
  },
}

const canPlay = ({ needsFirewall }: { needsFirewall: boolean }, { machines }: StressPool) =>
  machines.hasFirewall || !needsFirewall

async function start(pool: StressPool, tally: Tally): Promise<Instance[]> {
  const library = pool.build === undefined ? 'folkmoot' : installPacked(pool.build, pool.folder)
  const instances = REPORTING.map(
    (reporting, i) =>
      new Instance({ library, name: `web-${i + 1}`, machine: pool.machines.next(), reporting, tally }),
  )
  await Promise.all(instances.map((instance) => instance.start()))
  for (const instance of instances.slice(1)) await instance.call('join', instances[0].address)
  await eventually('all see all at the start', async () => (await differing(instances)).length === 0, {
    within: BOUND_MS,
  })
  pool.log(`${instances.length} processes see each other`)
  return instances
}

async function playRounds(pool: StressPool, instances: Instance[], tally: Tally): Promise<void> {
  const startedAt = performance.now()
  const until = pool.end()
  const customers = new Customers(pool, instances, tally)
  const heldAtStart = await Promise.all(instances.map((instance) => instance.call('heldBytes')))
  const calm = Math.min(MAX_CALM_MS, pool.duration / 20)
  // Whatever the dice say, each process has a request handler that throws, and all links are open.
  await customers.visit(async () => {
    for (const instance of instances) {
      await customers.order(instances[0], 'throw', instance)
      await customers.post(instance, { room: 0, bytes: 100, behavior: 'quick' })
    }
  })
  let turn = pool.random.below(instances.length)
  const nextStage = (name: string): Stage => {
    const victim = instances[turn++ % instances.length]
    const [sender, bystander] = pool.pickSome(
      instances.filter((instance) => instance !== victim),
      2,
    )
    pool.log(`${name}: ${victim.name}`)
    return { victim, sender, bystander, instances, customers, tally }
  }
  do {
    for (const [name, fault] of Object.entries(FAULTS)) {
      const stage = nextStage(name)
      await customers.visit(async () => {
        await fault(stage)
        await sleep(calm)
      })
    }
    await pool.recover(BOUND_MS, () => differing(instances))
    await judgeMemory(pool, instances, heldAtStart, tally)
  } while (performance.now() < until)
  for (const instance of instances) await judgeProcess(instance, performance.now() - startedAt, tally)
  for (const [name, outage] of Object.entries(OUTAGES)) {
    if (!canPlay(outage, pool)) continue
    await outage.play(nextStage(name), pool)
    await customers.visit(() => sleep(calm))
    await pool.recover(BOUND_MS, () => differing(instances))
  }
  for (const instance of instances) {
    for (const [rule, count] of await instance.call('tally')) tally.add(rule, count)
    const code = await instance.stop()
    tally.observe('exit', code === 0, () => `${instance.name} exited with ${code}`)
  }
}

/** Names the processes that lack a member or a message, or still have something to send. */
async function differing(instances: readonly Instance[]): Promise<string[]> {
  const found: string[] = []
  for (const source of instances) {
    const alive = await source.call('alive')
    if (alive !== instances.length) found.push(`${source.name} lists ${alive} members as alive`)
    if ((await source.call('queuedBytes')) > 0) found.push(`${source.name} has a backlog`)
    const published = await source.call('published')
    for (const subscriber of instances) {
      const rooms = await subscriber.call('missing', source.name, published)
      if (rooms > 0) found.push(`${subscriber.name} silently lacks posts of ${source.name} in ${rooms} rooms`)
    }
  }
  return found
}

async function judgeMemory(
  pool: StressPool,
  instances: readonly Instance[],
  heldAtStart: readonly number[],
  tally: Tally,
): Promise<void> {
  const held = await Promise.all(instances.map((instance) => instance.call('heldBytes')))
  const growth = held.map((bytes, i) => bytes - heldAtStart[i])
  const measured = `${growth.map((bytes) => (bytes / MIB).toFixed(1)).join(', ')} MiB more than at the start`
  tally.measure('leak', Math.max(...growth) <= MAX_GROWTH_BYTES, measured)
  pool.log(measured)
}

async function judgeProcess(instance: Instance, elapsed: number, tally: Tally): Promise<void> {
  const { name, logLines, reporting } = instance
  const maxLines = MAX_LOG_LINES_AT_ONCE + (MAX_LOG_LINES_PER_SECOND * elapsed) / 1000
  tally.measure('logLength', logLines <= maxLines, `${name} wrote ${logLines} lines`)
  const broken = await instance.call('brokenLinks')
  tally.observe('link', broken === 0, () => `${broken} links of ${name} broke`)
  if (reporting === 'listener') {
    const { thrown, reported } = await instance.call('counts')
    tally.measure('reported', reported === thrown, `${name} reported ${reported} of ${thrown}`)
  }
}
