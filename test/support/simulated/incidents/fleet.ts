/**
 * A simulated cluster, the things that can happen to it, and what its member lists should then contain.
 * `PublicFleet` runs it through the public API of any release, and `PoolFleet` on the actors of this build.
 */
import type { Weather } from 'folkmoot/simulator'
import { Draws, type Range } from '../../draws.ts'

/** A report of a failure can be on its way for this long after the member has become reachable again. */
const GRACE_MS = 3_000

export interface Process {
  readonly name: string
  readonly isUp: boolean
}

export type Tags = { version: string }

export abstract class Fleet<Node extends Process = Process> {
  readonly draws: Draws
  /** Reports that a member has failed, although it ran and the reporter could reach it. */
  falseReports = 0
  /** The latest tag `version` of the members that have one. */
  protected readonly versions = new Map<string, string>()
  protected readonly downUntil = new Map<string, number>()
  readonly #seed: number
  readonly #pauses = new Map<string, number>()
  #unplugged: readonly Node[] = []
  #partition = { side: new Set<string>(), until: 0 }

  protected constructor(seed: number, draws: Draws) {
    this.#seed = seed
    this.draws = draws
  }

  abstract get nodes(): readonly Node[]
  abstract get now(): number
  abstract advance(ms: number): Promise<void>
  /** Runs a task after this much virtual time. */
  abstract after(ms: number, task: () => void): void
  abstract setWeather(faults: Partial<Weather>): void
  abstract proxy(node: Node): void
  abstract heal(): void
  protected abstract cutOff(nodes: readonly Node[]): void
  protected abstract setPaused(node: Node, isPaused: boolean): void
  protected abstract endProcess(node: Node): void
  protected abstract startMembers(count: number): Promise<unknown>
  protected abstract startAgain(node: Node, tags: Tags): Promise<unknown>
  protected abstract setTags(node: Node, tags: Tags): void
  protected abstract announceLeaves(nodes: readonly Node[]): Promise<unknown>
  protected abstract untilRight(): Promise<number>

  get running(): readonly Node[] {
    return this.nodes.filter(({ isUp }) => isUp)
  }

  /** Draws members other than the seed. */
  pick(count: number): readonly Node[] {
    const others = this.running.slice(1)
    const length = Math.min(others.length, count)
    return Array.from({ length }, () => others.splice(this.draws.below(others.length), 1)[0])
  }

  pickShare(share: number): readonly Node[] {
    return this.pick(Math.max(1, Math.floor(share * this.running.length)))
  }

  wait(rangeMs: Range): Promise<void> {
    return this.advance(this.draws.between(rangeMs))
  }

  /** Pauses can overlap. The returned function ends this one. */
  pause(nodes: readonly Node[]): () => void {
    const change = (by: number): void => {
      for (const node of nodes) {
        const count = (this.#pauses.get(node.name) ?? 0) + by
        this.#pauses.set(node.name, count)
        if (node.isUp && (count === 0 || count === by)) this.setPaused(node, count > 0)
      }
    }
    change(1)
    return () => change(-1)
  }

  /** From now on, each of these members stops and runs in turn. */
  stall(nodes: readonly Node[], stoppedMs: Range, runningMs: Range): void {
    for (const node of nodes) {
      const draws = new Draws(this.#seed, node.name)
      const stop = (): void => {
        const durationMs = draws.between(stoppedMs)
        this.after(durationMs, this.pause([node]))
        this.after(durationMs + draws.between(runningMs), stop)
      }
      this.after(draws.between([0, stoppedMs[1] + runningMs[1]]), stop)
    }
  }

  kill(nodes: readonly Node[]): void {
    for (const node of nodes) {
      this.downUntil.set(node.name, Number.POSITIVE_INFINITY)
      if (node.isUp && this.#pauses.get(node.name)) this.setPaused(node, false)
      this.endProcess(node)
    }
  }

  /** Their hosts lose power, so no connection is closed or refused. */
  unplug(nodes: readonly Node[]): void {
    this.#unplugged = [...this.#unplugged, ...nodes]
    this.cutOff(this.#unplugged)
    this.kill(nodes)
  }

  async add(count: number): Promise<void> {
    const started = this.startMembers(count)
    if (this.#unplugged.length > 0) this.cutOff(this.#unplugged)
    await started
  }

  async restart(node: Node): Promise<void> {
    await this.startAgain(node, this.nextTags(node))
    this.onRestarted(node)
  }

  changeTags(node: Node): void {
    this.setTags(node, this.nextTags(node))
  }

  async leave(nodes: readonly Node[]): Promise<void> {
    await this.announceLeaves(nodes)
    this.kill(nodes)
  }

  /** Separates these members from the others until `heal`. */
  partition(nodes: readonly Node[]): void {
    this.#partition = { side: new Set(nodes.map(({ name }) => name)), until: Number.POSITIVE_INFINITY }
    this.cutOff(nodes)
  }

  async split(nodes: readonly Node[], rangeMs: Range): Promise<void> {
    this.partition(nodes)
    await this.wait(rangeMs)
    this.heal()
  }

  /** Returns the milliseconds until each member lists exactly the running members, with their tags. */
  async converge(): Promise<number> {
    const elapsedMs = await this.untilRight()
    this.#partition.until = Math.min(this.#partition.until, this.now + GRACE_MS)
    return elapsedMs
  }

  protected nextTags({ name }: Process): Tags {
    const version = String(this.draws.below(2 ** 31))
    this.versions.set(name, version)
    return { version }
  }

  protected onRestarted({ name }: Process): void {
    this.downUntil.set(name, this.now + GRACE_MS)
  }

  protected onFailureReport(reporter: string, name: string): void {
    const { side, until } = this.#partition
    const isCutOff = this.now < until && side.has(reporter) !== side.has(name)
    if (!isCutOff && this.now >= (this.downUntil.get(name) ?? 0)) this.falseReports++
  }
}
