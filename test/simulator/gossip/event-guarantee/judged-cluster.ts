/** A simulated cluster whose applications report to `EventRule`. It uses only the public API. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { type SimulatedProcess, type Simulation, type SimulationOptions, simulate } from 'folkmoot/simulator'
import { EventRecorder } from '../../../support/event-recorder.ts'
import { type EventRecord, EventRule } from '../../../support/simulated/event-rule.ts'

/** Longer than three push/pulls and two reconnects of the `lan` profile. */
const REPAIR_TIMEOUT_MS = 180_000
/** Time for late duplicates: one push/pull interval. */
const AFTERMATH_MS = 35_000
const STREAM_STEP_MS = 100

export type Program = (recorder: EventRecorder, cluster: Cluster) => unknown

export class JudgedCluster {
  readonly sim: Simulation
  /** Runs in each process that starts from now on, as soon as `Cluster.create()` has resolved. */
  program: Program = () => undefined
  /** Whether a `member-join` is about the latest process of its member. Quick restarts break that. */
  areJoinsCurrent = true
  readonly #rule = new EventRule()
  readonly #records: EventRecord[] = []
  readonly #running = new Map<string, { id: string; recorder: EventRecorder }>()
  #starts = 0

  private constructor(sim: Simulation) {
    this.sim = sim
  }

  /** Starts a founder, and further members that have it as their seed. */
  static async start(
    t: TestContext,
    members: number,
    options: SimulationOptions = {},
  ): Promise<JudgedCluster> {
    const sim = await simulate({
      ...options,
      nodes: 0,
      pool: 'apart',
      program: (cluster, { name }) => judged.#run(cluster, name),
    })
    t.after(() => sim.end())
    const judged: JudgedCluster = new JudgedCluster(sim)
    const [founder] = await sim.start(1)
    judged.recorderOf(founder).record({ type: 'joined' })
    await sim.start(members - 1, { seeds: [founder.address] })
    await sim.until(() => sim.isOneView)
    await sim.advance('5s')
    return judged
  }

  recorderOf({ name }: SimulatedProcess): EventRecorder {
    return this.#running.get(name)?.recorder ?? assert.fail(`${name} was not started`)
  }

  /** Sends events without awaiting them. */
  send(sender: SimulatedProcess, name: string, count = 1): void {
    for (let i = 0; i < count; i++) void this.recorderOf(sender).send(name)
  }

  /** Sends at least 10 events a second, while time passes. */
  async stream(sender: SimulatedProcess, name: string, perSecond: number, seconds: number): Promise<void> {
    for (let time = 0; time < seconds * 1_000; time += STREAM_STEP_MS) {
      this.send(sender, name, (perSecond * STREAM_STEP_MS) / 1_000)
      await this.sim.advance(STREAM_STEP_MS)
    }
  }

  kill(member: SimulatedProcess): void {
    this.recorderOf(member).record({ type: 'exited' })
    member.kill()
  }

  /** Lets a member leave, and starts it again. */
  async replace(member: SimulatedProcess, options: ClusterOptions): Promise<void> {
    await this.sim.settled(member.cluster.leave())
    this.kill(member)
    await member.restart(options)
    await this.sim.until(() => this.sim.isOneView)
  }

  /** Heals the network, and fails unless the rule holds after the time for repair. */
  async judge(): Promise<void> {
    this.sim.heal()
    const deadline = this.sim.now + REPAIR_TIMEOUT_MS
    while (this.#rule.violations().length > 0 && this.sim.now < deadline) await this.sim.advance('5s')
    await this.sim.advance(AFTERMATH_MS)
    assert.deepEqual(
      this.#rule.violations().map(({ kind, message }) => `${kind}: ${message}`),
      [],
    )
  }

  /** Fails if a process has reported old events, or has delivered them outside of an ordered replay. */
  judgeExcesses(replay: 'replayed' | 'ignored'): void {
    assert.deepEqual(
      this.#rule.excesses(replay).map(({ kind, message }) => `${kind}: ${message}`),
      [],
    )
  }

  /** The events with this name that the latest process of a member has delivered. */
  delivered({ name }: SimulatedProcess, eventName: string): number {
    const id = this.#running.get(name)?.id
    return this.#records.filter(
      (record) =>
        record.process === id && record.type === 'delivered' && record.event.startsWith(`${eventName} `),
    ).length
  }

  /** The sum of all `events-lost` counts in the cluster. */
  get lost(): number {
    return this.#records.reduce((sum, record) => sum + (record.type === 'lost' ? record.count : 0), 0)
  }

  #run(cluster: Cluster, name: string): unknown {
    this.#starts += 1
    const id = `${name}/${this.#starts}`
    const recorder = new EventRecorder(cluster, {
      process: id,
      now: () => this.sim.now,
      processOf: (other) => (this.areJoinsCurrent ? this.#running.get(other)?.id : undefined),
      add: (record) => {
        this.#records.push(record)
        this.#rule.add(record)
      },
    })
    this.#running.set(name, { id, recorder })
    return this.program(recorder, cluster)
  }
}
