/** One messaging system on loopback: three Node.js processes, and its broker if it has one. */
import { type ChildProcess, fork } from 'node:child_process'
import { Calls, kill, killAtExit } from '../../test/harness/processes/child-process.ts'
import { cpuOf } from '../../test/harness/processes/process-cost.ts'
import { isBroker, startBroker } from './brokers.ts'
import type { Role, SystemName } from './clients.ts'
import type { BenchFunctions } from './program.ts'

/** Both subscribers must receive a burst before the next starts, so that no broker drops a slow one. */
const BURST_MESSAGES = 20_000
const BURST_TIMEOUT_MS = 30_000

export interface Sample {
  perSecond: number
  /** Of all threads of all processes, including the broker, for one request or published message. */
  cpuMicroseconds: number
  /** NaN for published messages. */
  medianMicroseconds: number
}

export class System {
  readonly name: SystemName
  readonly #children: ChildProcess[] = []
  readonly #calls: Record<Role, Calls<BenchFunctions>>
  #published = 0

  constructor(name: SystemName) {
    this.name = name
    this.#calls = { responder: this.#fork(), subscriber: this.#fork(), sender: this.#fork() }
  }

  async start(): Promise<void> {
    const { responder, subscriber, sender } = this.#calls
    await Promise.all([responder.ready, subscriber.ready, sender.ready])
    const broker = isBroker(this.name) ? await startBroker(this.name) : undefined
    if (broker !== undefined) this.#children.push(broker.child)
    const brokerPort = broker?.port ?? 0
    const responderPort = await responder.call('connect', this.name, 'responder', brokerPort)
    await subscriber.call('connect', this.name, 'subscriber', brokerPort || responderPort)
    await sender.call('connect', this.name, 'sender', brokerPort || responderPort)
  }

  async request(bytes: number, inFlight: number, durationMs: number): Promise<Sample> {
    const cpuBefore = this.#cpu()
    const requests = await this.#calls.sender.call('request', bytes, inFlight, durationMs)
    return {
      perSecond: (requests.count / requests.durationMs) * 1_000,
      cpuMicroseconds: (this.#cpu() - cpuBefore) / requests.count,
      medianMicroseconds: requests.medianMs * 1_000,
    }
  }

  async publish(bytes: number, durationMs: number): Promise<Sample> {
    const { responder, subscriber, sender } = this.#calls
    const cpuBefore = this.#cpu()
    const startedAt = performance.now()
    let count = 0
    while (performance.now() - startedAt < durationMs) {
      count += BURST_MESSAGES
      this.#published += BURST_MESSAGES
      await Promise.all([
        responder.call('receive', this.#published, BURST_TIMEOUT_MS),
        subscriber.call('receive', this.#published, BURST_TIMEOUT_MS),
        sender.call('publish', bytes, BURST_MESSAGES),
      ])
    }
    return {
      perSecond: (count / (performance.now() - startedAt)) * 1_000,
      cpuMicroseconds: (this.#cpu() - cpuBefore) / count,
      medianMicroseconds: Number.NaN,
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.#children.map(kill))
  }

  #cpu(): number {
    return this.#children.reduce((sum, { pid = 0 }) => sum + cpuOf(pid), 0)
  }

  #fork(): Calls<BenchFunctions> {
    const child = fork(new URL('./program.js', import.meta.url), { serialization: 'advanced' })
    killAtExit(child)
    this.#children.push(child)
    return new Calls(child, this.name)
  }
}
