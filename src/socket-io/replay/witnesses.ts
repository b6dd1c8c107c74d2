/**
 * A sender that has ended during an outage cannot show its count, but the servers on its side have seen it.
 * So a server asks the servers that a `resync` names. Its own list of members would be the wrong signal:
 * in a partition, each side lists the other as failed.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { BoundedMap } from '../../util/bounded-map.ts'
import { type Peer, processKey } from '../protocol.ts'
import type { Servers } from '../servers.ts'
import {
  RECOVERY_MS,
  type RequestingContext,
  requestPersistently,
  type Target,
} from './persistent-request.ts'
import { MAX_SENDERS, type ReceivedOperations } from './received-operations.ts'
import { MAX_AGE_MS, type MissedRequest } from './sent-operations.ts'

/** The name and process of a sender, its count, and how many ms ago the witness got its first message. */
type Sighting = [name: string, process: number, count: number, knownForMs: number]

export interface WitnessContext extends RequestingContext {
  readonly countsTopic: string
  readonly missedTopic: string
  readonly servers: Pick<Servers, 'list'>
  readonly received: Pick<ReceivedOperations, 'senders' | 'startedAt'>
  onLost(from: Pick<Peer, 'name'>): void
}

export class Witnesses {
  readonly #context: WitnessContext
  /** The comparisons that run, and whether each must be repeated. */
  readonly #comparisons = new Map<string, boolean>()
  /** For each sender, the count up to which a loss is reported. Several witnesses show the same one. */
  readonly #reported = new BoundedMap<string, number>(MAX_SENDERS)

  constructor(context: WitnessContext) {
    this.#context = context
  }

  /** Only recent senders are listed, so that the last operations of an earlier crash disconnect nobody. */
  respond(): Sighting[] {
    const now = performance.now()
    return [...this.#context.received.senders.values()].flatMap<Sighting>(
      ({ peer, count, metAt, heardAt }) =>
        count && now - heardAt <= MAX_AGE_MS ? [[peer.name, peer.process, count, now - metAt]] : [],
    )
  }

  /** Asks the servers of these members, or of all. Never rejects. */
  async ask(names: readonly string[] | undefined): Promise<void> {
    const list = await this.#context.servers.list().catch(() => undefined)
    if (list === undefined) return
    const witnesses: Target[] = [...list.servers, ...[...list.unreachable].map((name) => ({ name }))]
    const named = names && new Set(names)
    await Promise.all(witnesses.filter(({ name }) => named?.has(name) ?? true).map(this.#askOne))
  }

  readonly #askOne = async (witness: Target): Promise<void> => {
    const key = processKey(witness)
    const isRunning = this.#comparisons.has(key)
    this.#comparisons.set(key, true)
    if (isRunning) return
    while (this.#comparisons.get(key)) {
      this.#comparisons.set(key, false)
      // An emitter and a server of 4.0.0 have no subscription for this.
      await this.#compareWith(witness).catch(() => undefined)
    }
    this.#comparisons.delete(key)
  }

  async #compareWith(witness: Target): Promise<void> {
    const { cluster, signal, countsTopic } = this.#context
    // The return of a failed member causes another `resync`.
    const isAlive = () => cluster.member(witness.name)?.status === 'alive'
    const reply = await requestPersistently(this.#context, witness, countsTopic, () => undefined, isAlive)
    const response: unknown = reply.json()
    const sightings = Array.isArray(response) ? response.slice(0, MAX_SENDERS).filter(isSighting) : []
    const ahead = sightings.filter((sighting) => this.#concernsThisProcess(sighting) && this.#lacks(sighting))
    if (ahead.length === 0) return
    // Meanwhile, the operations that are under way arrive.
    await sleep(RECOVERY_MS, undefined, { signal, ref: false })
    await Promise.all(ahead.map((sighting) => this.#reportIfLost(sighting)))
  }

  /** A sender that this process has never met may have sent everything before its start. */
  #concernsThisProcess([name, process, , knownForMs]: Sighting): boolean {
    const { cluster, received } = this.#context
    if (process === cluster.processId && name === cluster.localMember().name) return false
    const isKnown = received.senders.get(processKey({ name, process }))?.count !== undefined
    return isKnown || performance.now() - knownForMs > (received.startedAt ?? Number.POSITIVE_INFINITY)
  }

  #lacks([name, process, count]: Sighting): boolean {
    const key = processKey({ name, process })
    return count > Math.max(this.#context.received.senders.get(key)?.count ?? 0, this.#reported.get(key) ?? 0)
  }

  async #reportIfLost(sighting: Sighting): Promise<void> {
    const { cluster, signal, missedTopic, received, onLost } = this.#context
    const [name, process, count] = sighting
    if (!this.#lacks(sighting)) return
    // A sender that still responds shows its count itself, if its operations are for this process.
    const request: MissedRequest = { agoMs: 0 }
    const reply = await cluster
      .request({ name, process }, missedTopic, request, { signal })
      .catch(() => undefined)
    const key = processKey({ name, process })
    // A fetch reports its own failure.
    const isFetching = received.senders.get(key)?.catchingUp !== undefined
    if (reply !== undefined || isFetching || signal.aborted || !this.#lacks(sighting)) return
    this.#reported.set(key, count)
    onLost({ name })
  }
}

function isSighting(value: unknown): value is Sighting {
  if (!Array.isArray(value)) return false
  const [name, process, count, knownForMs] = value
  return typeof name === 'string' && [process, count].every(Number.isSafeInteger) && knownForMs >= 0
}
