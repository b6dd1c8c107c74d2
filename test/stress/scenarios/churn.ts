/**
 * Members that come and go. Most exist as packets only. Some are real and live for a few seconds.
 */

import { ChurningMembers, DIRECT_RECEIVERS, respondingSocket } from '../../support/fake-members.ts'
import type { Scenario, StressPool } from '../pool.ts'
import { FAKE_PREFIX, FolkmootMember, type HostProcess } from '../pool-members.ts'

/** Changes per second that are of real members. */
const REAL_CHANGES = 4
const LIFE = { from: 1_000, to: 4_000 }
/**
 * A suspicion without confirmations lasts 44 s among 66 members (`memberlist.newSuspicion`), and
 * the member must be probed first.
 */
const BOUND = 75_000
/** One in this many real members ends without a leave. */
const SILENT = 8
/** Names of real members. A name is used again after its member has ended. */
export const VISITOR_NAMES: readonly string[] = Array.from({ length: 30 }, (_, i) => `visitor-${i}`)

/** Makes this number of changes per second. At the end all members that came have left. */
export async function comeAndGo(
  pool: StressPool,
  perSecond: number,
  until: number,
  { allLeave = false } = {},
): Promise<void> {
  const fakes = await startFakeMembers(pool)
  const visitors = new Visitors(pool, allLeave)
  const host = await pool.host()
  const coming = pool.evenly(REAL_CHANGES / 2, until, () => visitors.come(host))
  await Promise.all([pool.evenly(perSecond - REAL_CHANGES, until, () => fakes.change()), coming])
  await visitors.allGone()
  fakes.leaveAll()
  await pool.pause(500, 500)
  fakes.leaveAll()
  await host.kill()
  fakes.close()
  pool.record.check(
    'members came and went',
    `${fakes.changes} changes of fake members, ${visitors.lives} lives of real members`,
    fakes.changes > 0 && visitors.lives > 0 ? 'met' : 'not met',
  )
}

/** Fake members behind one socket of this process. */
async function startFakeMembers(pool: StressPool) {
  const members = new ChurningMembers(FAKE_PREFIX, 'made-up')
  for (const name of members.names) pool.visitors.add(name)
  const socket = await respondingSocket(pool.machines.own, 0, members.isRunning)
  const own = socket.address()
  const send = (packet: Uint8Array, receivers: StressPool['members']) => {
    for (const [ip, port] of receivers.map(({ address }) => address.split(':')))
      socket.send(packet, Number(port), ip)
  }
  return {
    changes: 0,
    change(): void {
      this.changes += 1
      const packet = members.change(pool.random, own.address, own.port)
      if (packet !== undefined) send(packet, pool.pickSome(pool.members, DIRECT_RECEIVERS))
    },
    leaveAll(): void {
      for (const packet of members.leaveAll()) send(packet, pool.members)
    },
    close: () => socket.close(),
  }
}

class Visitors {
  lives = 0
  #begun = 0
  readonly #pool: StressPool
  readonly #allLeave: boolean
  readonly #free = [...VISITOR_NAMES]
  readonly #here = new Set<Promise<void>>()

  constructor(pool: StressPool, allLeave: boolean) {
    this.#pool = pool
    this.#allLeave = allLeave
    for (const name of this.#free) pool.visitors.add(name)
  }

  come(host: HostProcess): void {
    const name = this.#free.shift()
    if (name === undefined) return
    const life = this.#live(host, name)
      .catch((error: unknown) => this.#pool.log(`${name}: ${error}`))
      .finally(() => {
        this.#here.delete(life)
        this.#free.push(name)
      })
    this.#here.add(life)
  }

  async allGone(): Promise<void> {
    while (this.#here.size > 0) await Promise.all(this.#here)
  }

  async #live(host: HostProcess, name: string): Promise<void> {
    const { record, members } = this.#pool
    const bind = `${host.machine.ip}:0`
    this.#begun += 1
    const visitor = await FolkmootMember.in(host, name, record, { bind, threads: 'none' }, this.#begun)
    // One of these may have been killed.
    const seeds = this.#pool.pickSome(members, 3).map(({ address }) => address)
    const isIn = await visitor.join(seeds).then(
      () => true,
      () => false,
    )
    if (isIn) this.lives += 1
    await this.#pool.pause(LIFE.from, LIFE.to)
    const isSilent = !this.#allLeave && this.#pool.random.below(SILENT) === 0
    await visitor.end(isSilent ? 'shutdown' : 'leave').finally(() => record.forget(visitor.life))
  }
}

export const churn: Scenario = {
  name: 'churn',
  title: 'Members come and go, 50 changes a second',
  about:
    'Three members of Folkmoot and three Serf agents stay. Made-up and real members come and go, and one in eight ends without a leave. Afterwards no member may list one of them as alive.',
  machines: 7,
  needsFirewall: false,
  duration: 30_000,
  async play(pool) {
    await pool.start({ folkmoot: 3, serf: 3 })
    await comeAndGo(pool, 50, pool.end())
    await pool.recover(BOUND)
  },
}
