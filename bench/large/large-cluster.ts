/** A cluster of packs, and the list of each member according to the events that it has emitted. */
import { availableParallelism } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { cpuOf } from '../../test/harness/processes/process-cost.ts'
import { cut } from './firewall.ts'
import { settle } from './idle.ts'
import { type Kind, type Member, membersOf, numberOf, type OnLine, Pack } from './pack.ts'

/** The result of a wait. `ms` is its limit if `share`, the part that was done, is below 1. */
export interface Outcome {
  ms: number
  share: number
}

interface View {
  /** By the number of the other member. */
  readonly isAlive: boolean[]
  readonly changedAt: number[]
  readonly eventAt: Map<string, number>
  /** Members on different sides cannot reach each other. */
  side: number
}

const POLL_INTERVAL_MS = 200
/**
 * Members join in waves, each when the packs leave CPU time unused again. Hundreds of members share
 * a few cores, and once their probes fail, the gossip of suspicions keeps the machine saturated.
 */
export const JOINS_PER_WAVE = 10
const CALM_CPU_SHARE = 0.7
const CPU_SAMPLE_MS = 400
const JOIN_RETRY_MS = 200
/** The time for a joined member's events to arrive. */
const REPAIR_INTERVAL_MS = 1_000
const HOSTS_PER_SUBNET = 250

let clusters = 0

export class LargeCluster {
  /** Those that run, and are not isolated. */
  packs: Pack[] = []
  readonly #subnet = `127.${100 + clusters++}`
  readonly #views: View[] = []
  readonly #falseFailures = new Set<number>()
  #sides = 0
  #joins: Promise<unknown> = Promise.resolve()

  /** Starts a pack for each entry. Its members do not join yet. */
  async start(layout: readonly (readonly [Kind, size: number])[]): Promise<Pack[]> {
    const packs = await Promise.all(
      layout.map(([kind, size]) =>
        Pack.start(kind, Array.from({ length: size }, this.#newMember), this.#onLine),
      ),
    )
    this.packs.push(...packs)
    return packs
  }

  /** The members of these packs join the first member of the cluster. After the limit they continue. */
  form(packs: readonly Pack[], limitMs: number): Promise<Outcome> {
    const [from, all] = [Date.now(), membersOf(this.packs)]
    const [seed] = all
    const waiting = packs
      .flatMap((pack) => pack.members.map((member, turn) => ({ pack, member, turn })))
      .filter(({ member }) => member !== seed)
      .sort((a, b) => a.turn - b.turn)
    const join = async ({ pack, member }: { pack: Pack; member: Member }) => {
      while (!(await pack.join(member, seed))) await sleep(JOIN_RETRY_MS)
    }
    const joinInWaves = async () => {
      while (waiting.length > 0) {
        await Promise.all(waiting.splice(0, JOINS_PER_WAVE).map(join))
        await this.#calm()
      }
    }
    this.#joins = joinInWaves()
    return this.#listed(all, all, true, from, limitMs)
  }

  /**
   * Each member with an incomplete list joins a member that it lacks. Otherwise it would wait for
   * its next push/pull, which can take minutes. Returns whether all lists are complete.
   */
  async repair(limitMs: number): Promise<boolean> {
    const [endsAt, all] = [Date.now() + limitMs, membersOf(this.packs)]
    const lackedBy = (member: Member) =>
      all.find((other) => other !== member && !this.#views[member.number].isAlive[other.number])
    await within(limitMs, this.#joins)
    while (all.some(lackedBy)) {
      if (Date.now() >= endsAt) return false
      const joins = this.packs.map(async (pack) => {
        for (const member of pack.members) {
          const lacked = lackedBy(member)
          if (lacked !== undefined && Date.now() < endsAt) await pack.join(member, lacked)
        }
      })
      await within(endsAt - Date.now(), Promise.all(joins))
      await sleep(REPAIR_INTERVAL_MS)
    }
    return true
  }

  event(sender: Pack, name: string, limitMs: number): Promise<Outcome> {
    const [from, all] = [Date.now(), membersOf(this.packs)]
    sender.userEvent(name)
    return poll(from, limitMs, (tally) => {
      for (const { number } of all) tally(this.#views[number].eventAt.get(name))
    })
  }

  /** Kills a process. The result is the time until these observers have detected it. */
  async crash(victim: Pack, observers: readonly Pack[], limitMs: number): Promise<Outcome> {
    this.#remove(victim)
    const from = Date.now()
    await victim.kill()
    return this.#listed(membersOf(observers), victim.members, false, from, limitMs)
  }

  /** Cuts a pack off for good. Returns the waits until the others detect that, and until it does. */
  isolate(pack: Pack): Record<'others' | 'itself', (limitMs: number) => Promise<Outcome>> {
    this.#remove(pack)
    cut([pack], this.packs)
    const [from, others] = [Date.now(), membersOf(this.packs)]
    return {
      others: (limitMs) => this.#listed(others, pack.members, false, from, limitMs),
      itself: (limitMs) => this.#listed(pack.members, others, false, from, limitMs),
    }
  }

  /**
   * Cuts these packs off from the others. The sides detect that in turn, each while the other is
   * suspended, since together they saturate the machine. `heal` ends the partition.
   */
  async partition(
    side: readonly Pack[],
    limitMs: number,
  ): Promise<{ detected: Outcome[]; heal(limitMs: number): Promise<Outcome> }> {
    const rest = this.packs.filter((pack) => !side.includes(pack))
    const [one, other] = [membersOf(side), membersOf(rest)]
    this.#move(one, ++this.#sides)
    const reconnect = cut(side, rest)
    return {
      detected: [await this.#lose(rest, side, limitMs), await this.#lose(side, rest, limitMs)],
      heal: (healLimitMs) => {
        const all = [...one, ...other]
        reconnect()
        this.#move(one, 0)
        return this.#listed(all, all, true, Date.now(), healLimitMs)
      },
    }
  }

  /** The members that a member that can reach them has declared failed since the last call. */
  takeFalseFailures(): number[] {
    const numbers = [...this.#falseFailures]
    this.#falseFailures.clear()
    return numbers
  }

  /** Kills all packs but the isolated ones. */
  async end(): Promise<void> {
    await Promise.all(this.packs.splice(0).map((pack) => pack.kill()))
  }

  async #lose(observers: readonly Pack[], lost: readonly Pack[], limitMs: number): Promise<Outcome> {
    const from = Date.now()
    for (const pack of lost) pack.signal('SIGSTOP')
    const outcome = await this.#listed(membersOf(observers), membersOf(lost), false, from, limitMs)
    // Dead messages that are still queued would cross when the partition heals.
    await settle(observers, from + limitMs - Date.now())
    for (const pack of lost) pack.signal('SIGCONT')
    return outcome
  }

  async #calm(): Promise<void> {
    const cpuMs = () => this.packs.reduce((sum, { pid }) => sum + cpuOf(pid) / 1_000, 0)
    for (;;) {
      const before = cpuMs()
      await sleep(CPU_SAMPLE_MS)
      const cores = Math.min(availableParallelism(), this.packs.length)
      if (cpuMs() - before <= CALM_CPU_SHARE * cores * CPU_SAMPLE_MS) return
    }
  }

  #remove(pack: Pack): void {
    this.packs = this.packs.filter((other) => other !== pack)
    this.#move(pack.members, ++this.#sides)
  }

  #move(members: readonly Member[], side: number): void {
    for (const { number } of members) this.#views[number].side = side
  }

  #listed(
    observers: readonly Member[],
    subjects: readonly Member[],
    isAlive: boolean,
    from: number,
    limitMs: number,
  ): Promise<Outcome> {
    return poll(from, limitMs, (tally) => {
      for (const observer of observers) {
        const view = this.#views[observer.number]
        for (const { number } of subjects)
          if (number !== observer.number)
            tally(view.isAlive[number] === isAlive ? view.changedAt[number] : undefined)
      }
    })
  }

  readonly #newMember = (): Member => {
    const number = this.#views.push({ isAlive: [], changedAt: [], eventAt: new Map(), side: 0 }) - 1
    const ip = `${this.#subnet}.${Math.floor(number / HOSTS_PER_SUBNET)}.${(number % HOSTS_PER_SUBNET) + 1}`
    return { number, ip }
  }

  readonly #onLine: OnLine = (kind, observer, subject, at) => {
    const view = this.#views[observer]
    if (kind === 'event') return void view.eventAt.set(subject, view.eventAt.get(subject) ?? at)
    const number = numberOf(subject)
    view.isAlive[number] = kind === 'alive'
    view.changedAt[number] = at
    if (kind === 'failed' && this.#views[number].side === view.side) this.#falseFailures.add(number)
  }
}

/** Waits until `count` reports a time for each of the things that it tallies. */
async function poll(
  from: number,
  limitMs: number,
  count: (tally: (at: number | undefined) => void) => void,
): Promise<Outcome> {
  for (;;) {
    let [all, done, last] = [0, 0, from]
    count((at) => {
      all += 1
      if (at === undefined) return
      done += 1
      last = Math.max(last, at)
    })
    if (done === all) return { ms: last - from, share: 1 }
    if (Date.now() - from >= limitMs) return { ms: limitMs, share: done / all }
    await sleep(POLL_INTERVAL_MS)
  }
}

function within(limitMs: number, work: Promise<unknown>): Promise<unknown> {
  return Promise.race([work, sleep(Math.max(0, limitMs), undefined, { ref: false })])
}
