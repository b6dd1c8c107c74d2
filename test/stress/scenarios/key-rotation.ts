/**
 * Keys that are rotated again and again: install, use, remove. Each step is repeated until all
 * members have confirmed it.
 */
import { randomBytes } from 'node:crypto'
import type { KeyStep } from '../../support/processes/member-program.ts'
import type { Scenario, StressPool } from '../pool.ts'
import type { PoolMember } from '../pool-members.ts'
import { loss } from './network-faults.ts'

/**
 * Between the use of a new key and the removal of the old one, so that packets on their
 * way can still be read.
 */
const GRACE = 1_500
/** A response can get lost. Then the step is repeated, which does no harm. */
const ATTEMPTS = 20
const LOST = 10
const BOUND = 20_000

export const newKey = () => randomBytes(32).toString('base64')

async function confirmed(pool: StressPool, by: PoolMember, step: KeyStep, key: string): Promise<number> {
  for (let attempt = 1; ; attempt++) {
    const error = await by.changeKey(step, key).then(
      () => undefined,
      (reason: unknown) => reason,
    )
    if (error === undefined) return attempt
    if (attempt === ATTEMPTS) throw new Error(`${step} by ${by.name} ${attempt} times`, { cause: error })
    await pool.pause(200, 200)
  }
}

/** Rotates from key to key, and gives the last one. */
export async function rotations(pool: StressPool, first: string, until: number): Promise<string> {
  let key = first
  let [count, steps] = [0, 0]
  while (performance.now() < until) {
    const next = newKey()
    const by = pool.pick(pool.members)
    steps += await confirmed(pool, by, 'install', next)
    steps += await confirmed(pool, by, 'use', next)
    await pool.pause(GRACE, GRACE)
    steps += await confirmed(pool, by, 'remove', key)
    key = next
    count += 1
  }
  pool.record.check('keys were rotated', `${count} times, in ${steps} steps`, count > 0 ? 'met' : 'not met')
  return key
}

/** Checks that all members hold this key and no other. */
export async function oneKey(pool: StressPool, key: string): Promise<void> {
  const asked = pool.members[0]
  let held: Record<string, number> = {}
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    held = await asked.keys().catch(() => ({}))
    if (held[key] === pool.members.length) break
  }
  const isOne = Object.keys(held).length === 1 && held[key] === pool.members.length
  pool.record.check(
    'all members hold the last key and no other',
    `${Object.keys(held).length} keys, the last on ${held[key] ?? 0} of ${pool.members.length}`,
    isOne ? 'met' : 'not met',
  )
}

export const keys: Scenario = {
  name: 'keys',
  title: 'Keys rotated under load',
  about: `Three members of Folkmoot and three Serf agents with encryption. ${LOST}% of all datagrams are lost if there is a firewall. Random members rotate the keys while events and queries go on. At the end all must hold only the last key.`,
  machines: 6,
  needsFirewall: false,
  duration: 40_000,
  async play(pool) {
    const first = newKey()
    await pool.start({ folkmoot: 3, serf: 3, key: first })
    const until = pool.end()
    const [last] = await Promise.all([
      rotations(pool, first, until),
      ...(pool.machines.hasFirewall ? [loss(pool, LOST, until)] : []),
      pool.sendEvents(15, until, () => pool.members),
      pool.sendQueries(2, until, () => pool.members),
    ])
    await pool.recover(BOUND)
    await oneKey(pool, last)
  },
}
