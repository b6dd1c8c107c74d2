/** Records what a `Cluster` shows of user events, for `EventRule`. Works in real and virtual time. */
import type { Cluster } from 'folkmoot'
import type { EventRecord, Observation } from './simulated/event-rule.ts'

export interface RecorderOptions {
  /** Unique for each start of a process. */
  process: string
  /** Takes each record: `EventRule.add`, or a message to the process that has the rule. */
  add(record: EventRecord): void
  /** The clock that all processes share. Default: the monotonic clock of the host. */
  now?(): number
  /** The process behind a member name; undefined if that is not certain. Default: the name. */
  processOf?(name: string): string | undefined
}

export class EventRecorder {
  readonly #cluster: Cluster
  readonly #options: RecorderOptions
  #sent = 0

  /** Must be created before the application adds its listeners. */
  constructor(cluster: Cluster, options: RecorderOptions) {
    this.#cluster = cluster
    this.#options = options
    this.record({ type: 'started', name: cluster.localMember().name })
    this.#list(cluster.members({ status: 'alive' }))
    cluster.on('member-join', ({ members }) => this.#list(members))
    cluster.on('user-event', (event) =>
      this.record({ type: 'delivered', event: `${event.name} ${event.text()}`, source: event.source }),
    )
    cluster.on('events-lost', ({ source, count }) => this.record({ type: 'lost', source, count }))
  }

  /** Sends an event whose payload is unique. Resolves with whether `userEvent()` has resolved. */
  async send(name: string): Promise<boolean> {
    this.#sent += 1
    const payload = `${this.#options.process}#${this.#sent}`
    const event = `${name} ${payload}`
    this.record({ type: 'sent', event })
    const isAccepted = await this.#cluster.userEvent(name, payload).then(
      () => true,
      () => false,
    )
    this.record({ type: isAccepted ? 'accepted' : 'rejected', event })
    return isAccepted
  }

  record(observation: Observation): void {
    const { process, add, now = monotonicNow } = this.#options
    add({ ...observation, process, at: now() })
  }

  #list(members: readonly { name: string }[]): void {
    const { processOf = (name: string) => name } = this.#options
    for (const { name } of members) {
      if (name === this.#cluster.localMember().name) continue
      this.record({ type: 'joined' })
      const other = processOf(name)
      if (other !== undefined) this.record({ type: 'listed', other })
    }
  }
}

function monotonicNow(): number {
  return Number(process.hrtime.bigint()) / 1e6
}
