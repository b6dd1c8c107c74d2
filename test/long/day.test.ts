/**
 * A day of faults in virtual time: eight members that stay, and four that are killed, restarted,
 * isolated and frozen, with events, queries, new tags, packet loss and key changes. Each hour
 * ends with a calm, in which the memory of all twelve is measured after garbage collection. From
 * the sixth hour on it may grow by less than a megabyte an hour. Members under new names are
 * tested in simulator/churn.ts.
 */

import assert from 'node:assert/strict'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { heldBytes } from '../../harness/processes/process-cost.ts'
import { growthOf } from '../../harness/report/statistics.ts'
import { type SimulatedNode, World } from '../../src/simulator/index.ts'
import { writeKeyRequest } from '../../src/wire/messages/internal-queries.ts'
import { longTest } from '../helpers/long-test.ts'
import type { MemorySample } from '../stress/record.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const HOURS = 24
/** In these hours tables reach their size, and V8 compiles the code. */
const WARM_UP = 6
const STEADY = 8
const TROUBLED = 4
/**
 * The step, and the time of faults in every hour, in milliseconds. The rest of the hour is calm.
 */
const STEP = 1_000
const TROUBLE = 50 * MINUTE
const FORGET_AFTER = 5 * MINUTE
const MIB = 2 ** 20
const KEYS = [1, 2, 3].map((number) => new Uint8Array(32).fill(number))

class FaultyDay {
  readonly #world: World
  readonly #nodes: SimulatedNode[]
  readonly #hasKeys: boolean
  #eventsSent = 0

  constructor(seed: number, encryptionKeys: Uint8Array[] | undefined) {
    this.#hasKeys = encryptionKeys !== undefined
    this.#world = new World({
      seed,
      applications: 'light',
      options: {
        tombstoneTimeout: FORGET_AFTER,
        reconnectTimeout: FORGET_AFTER,
        ...(encryptionKeys !== undefined && { encryptionKeys }),
      },
      keep: () => false,
    })
    this.#nodes = this.#world.pool(STEADY + TROUBLED)
    for (const node of this.#nodes) this.#answer(node)
  }

  run(collect: () => void): unknown {
    const samples: MemorySample[] = []
    for (let hour = 0; hour < HOURS; hour++) {
      for (let i = 0; i < TROUBLE / STEP; i++) {
        this.#injectFaults(i)
        this.#world.run(STEP)
      }
      this.#endFaults()
      this.#world.run(HOUR - TROUBLE)
      const seen = this.#nodes.map(({ inside }) => inside?.gossip.context.members.aliveCount)
      assert.ok(
        seen.every((count) => count === this.#nodes.length),
        `no one view after hour ${hour + 1}: ${seen}`,
      )
      samples.push({ at: this.#world.now, bytes: heldBytes(collect) })
      console.error(`hour ${hour + 1}: ${(samples[hour].bytes / MIB).toFixed(2)} MiB`)
    }
    const { perHour, error } = growthOf(samples.slice(WARM_UP))
    assert.ok(perHour < MIB, `${perHour} bytes an hour`)
    return {
      hours: HOURS,
      members: this.#nodes.length,
      'events said': this.#eventsSent,
      'MiB after each hour': samples.map(({ bytes }) => Math.round((bytes / MIB) * 100) / 100),
      'KiB an hour from the sixth, all members together': Math.round(perHour / 1024),
      'and its standard error': Math.round(error / 1024),
    }
  }

  /** One step of faults and traffic. `step` is its number within the hour. */
  #injectFaults(step: number): void {
    const { faults, network } = this.#world
    const up = this.#nodes.filter(({ isUp }) => isUp)
    const one = () => up[faults.below(up.length)]
    this.#world.event(one(), `event-${this.#eventsSent++}`, 'x'.repeat(32))
    if (step % 4 === 0) one().queries.ask({ name: 'who', requestAck: true })
    if (step % 30 === 0) one().command({ type: 'set-tags', tags: { role: `role-${step}` } })
    if (step % 60 === 0) network.weather = { ...network.weather, loss: step % 120 === 0 ? 0.15 : 0 }
    if (step % 20 === 0) this.#disturb(this.#nodes[STEADY + faults.below(TROUBLED)], step)
    if (this.#hasKeys && step % 60 === 0) this.#changeKey(one(), step / 60)
    for (const node of this.#nodes) node.notices.length = 0
  }

  #disturb(node: SimulatedNode, step: number): void {
    const { network, faults } = this.#world
    if (!node.isUp) return this.#restart(node)
    switch (faults.below(5)) {
      case 0:
        return node.kill()
      case 1:
        return node.freeze()
      case 2:
        return node.thaw()
      case 3:
        return network.cut(node, this.#nodes[step % STEADY], 'all')
      default:
        return network.heal()
    }
  }

  /** Installs the third key, and removes it in the next turn. */
  #changeKey(node: SimulatedNode, turn: number): void {
    const name = turn % 2 === 0 ? '_serf_install-key' : '_serf_remove-key'
    node.queries.ask({ name, payload: writeKeyRequest(KEYS[2]) })
  }

  #answer(node: SimulatedNode): void {
    node.queries.answer = () => new TextEncoder().encode(node.name)
  }

  #restart(node: SimulatedNode): void {
    this.#world.boot(node)
    this.#world.join(node, ...this.#nodes.filter((other) => other !== node && other.isUp).slice(0, 4))
  }

  #endFaults(): void {
    const { network } = this.#world
    network.heal()
    network.weather = { ...network.weather, loss: 0 }
    for (const node of this.#nodes) {
      if (!node.isUp) this.#restart(node)
      node.thaw()
    }
  }
}

longTest('keeps its memory flat for a day of faults', async (seed) => {
  setFlagsFromString('--expose-gc')
  const collect: () => void = runInNewContext('gc')
  const pools = { 'without keys': undefined, 'with keys': KEYS.slice(0, 2) }
  return Object.fromEntries(
    Object.entries(pools).map(([title, encryptionKeys]) => [
      title,
      new FaultyDay(seed, encryptionKeys).run(collect),
    ]),
  )
})
