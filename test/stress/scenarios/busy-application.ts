/** An application that uses every kind of call while other members come and go. Its heap must level off. */
import { Cluster, type Threads } from 'folkmoot'
import { freePort } from '../../support/networks/addresses.ts'
import { ownHeldBytes } from '../own-heap.ts'
import type { Scenario, StressPool } from '../pool.ts'

const MIB = 2 ** 20
const MINUTE = 60_000
const PLACEMENTS: Threads[] = ['none', 'one', 'per-actor']
/** The guests share names, so that the member list does not grow. */
const GUEST_NAMES = 20
/** V8 compiles rare functions for twenty minutes, so only a longer run is judged. */
const MIN_JUDGED_MINUTES = 30
const JUDGED_MINUTES = 10
const MAX_GROWTH_BYTES = MIB
const BOUND = 30_000
const OPTIONS = { profile: 'local', leavePropagateDelay: 100 } as const

/** Returns whether the guest has joined and left. */
async function visit(pool: StressPool, host: Cluster, round: number): Promise<boolean> {
  const { address, port } = host.localMember()
  const threads = PLACEMENTS[round % PLACEMENTS.length]
  const nodeName = `guest-${round % GUEST_NAMES}`
  const guest = await Cluster.create({
    ...OPTIONS,
    trustedNetwork: true,
    bind: `${address}:0`,
    nodeName,
    threads,
  })
  try {
    await guest.join([`${address}:${port}`])
    for await (const _ of guest.events()) break
    await guest.userEvent('hello', 'x'.repeat(round % 300))
    await guest.leave()
    return true
  } catch (error) {
    // On a very busy machine some calls time out, which this scenario does not judge.
    pool.log(`${nodeName}: ${error}`)
    return false
  } finally {
    await guest.shutdown()
  }
}

async function query(host: Cluster, round: number, signal: AbortSignal): Promise<void> {
  const handle = host.query(round % 4 === 0 ? 'silent' : 'ask', 'x'.repeat(800), { timeout: 500, signal })
  if (round % 3 === 0) handle.close()
  await handle.finished.catch(() => undefined)
}

async function abortCalls(host: Cluster, closedAddress: string): Promise<void> {
  const controller = new AbortController()
  const { signal } = controller
  const calls = [
    host.waitFor({ name: 'nobody' }, 1, { signal }),
    host.query('silent', '', { signal }).finished,
    host.join([closedAddress], { signal }),
  ]
  host.events({ signal })
  controller.abort()
  await Promise.allSettled(calls)
}

export const calls: Scenario = {
  name: 'calls',
  title: 'An application that makes every kind of call',
  about: `One member sends events and queries, aborts calls and reads its metrics, while guests with and without threads come and go in the same process. Its heap is judged from \`--for ${MIN_JUDGED_MINUTES}m\` on.`,
  machines: 0,
  needsFirewall: false,
  duration: 20_000,
  async play(pool) {
    const { record, machines } = pool
    const host = await Cluster.create({
      ...OPTIONS,
      trustedNetwork: true,
      bind: `${machines.own}:0`,
      nodeName: 'host',
    })
    host.on('query', ({ name, respond }) => (name === 'ask' ? respond('fine') : undefined))
    host.on('restarted', ({ actor, error }) => record.errors.push(`${actor} crashed: ${error}`))
    const closedAddress = `${machines.own}:${await freePort(machines.own)}`
    // One signal for all queries, as a service has for its shutdown.
    const { signal } = new AbortController()
    const until = pool.end()
    const repeat = async (pause: number, run: (round: number) => unknown) => {
      for (let round = 0; performance.now() < until; round++) {
        await run(round)
        await pool.pause(pause, pause, until)
      }
    }
    const heaps: number[] = []
    let visits = 0
    await Promise.all([
      repeat(300, async (round) => {
        if (await visit(pool, host, round)) visits += 1
      }),
      repeat(25, (round) => host.userEvent(`event-${round % 50}`, 'x'.repeat(round % 400))),
      repeat(100, (round) => query(host, round, signal)),
      repeat(100, () => abortCalls(host, closedAddress)),
      repeat(300, () =>
        Promise.all([host.history(), host.stats(), host.metrics(), host.paths(), host.nearest()]),
      ),
      repeat(MINUTE, () => heaps.push(ownHeldBytes())),
    ])
    const measured = `${visits} guests; MiB each minute: ${heaps.map((bytes) => (bytes / MIB).toFixed(1)).join(' ')}`
    record.check('guests came and went', measured, visits > 0 ? 'met' : 'not met')
    if (heaps.length >= MIN_JUDGED_MINUTES) {
      const growth = heaps[heaps.length - 1] - heaps[heaps.length - 1 - JUDGED_MINUTES]
      record.check(
        `the heap grows by less than ${MAX_GROWTH_BYTES / MIB} MiB in the last ${JUDGED_MINUTES} minutes`,
        `${(growth / MIB).toFixed(2)} MiB`,
        growth < MAX_GROWTH_BYTES ? 'met' : 'not met',
      )
    }
    await pool.recover(BOUND, async () =>
      host
        .members()
        .flatMap(({ name, status }) =>
          name !== 'host' && status === 'alive' ? [`host lists ${name} as alive`] : [],
        ),
    )
    await host.shutdown()
  },
}
