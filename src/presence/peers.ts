/** The other processes of a presence: the subscribers of its topic, each with a replica. */
import type { MemberFilter } from '../cluster/event-types.ts'
import type { Message, Subscriber } from '../links/types.ts'
import { idOf, type PresenceContext } from './context.ts'
import type { Owner } from './owner.ts'
import { type Poll, readPoll } from './protocol.ts'
import { Replica } from './replica.ts'

/** `presence()` stops waiting for entries after this long without a page. */
const LOAD_TIMEOUT_MS = 5_000

export class Peers {
  readonly #context: PresenceContext
  readonly #owner: Owner
  readonly #filter: MemberFilter
  readonly #replicas = new Map<string, Replica>()
  #unknown: readonly string[] = []
  #onProgress: (() => void) | undefined

  constructor(context: PresenceContext, owner: Owner, filter: MemberFilter) {
    this.#context = context
    this.#owner = owner
    this.#filter = filter
  }

  get size(): number {
    return this.#replicas.size
  }

  get replicas(): Iterable<Replica> {
    return this.#replicas.values()
  }

  get unreachable(): string[] {
    return [...new Set([...this.#unknown, ...this.#outdated().map(({ owner }) => owner.name)])].sort()
  }

  /** Resolves when the entries of all processes have arrived, or no page has for a while. */
  async load(announced: Promise<void>): Promise<void> {
    // A process that opens the name next must find this one.
    await Promise.all([this.#update(), announced])
    let timer: NodeJS.Timeout | undefined
    await new Promise<void>((resolve) => {
      timer = setTimeout(resolve, LOAD_TIMEOUT_MS)
      this.#onProgress = () => {
        if (this.#context.isClosed || this.unreachable.length === 0) resolve()
        else timer?.refresh()
      }
      this.#onProgress()
    })
    clearTimeout(timer)
    this.#onProgress = undefined
  }

  refresh(): void {
    // It rejects only after a shutdown.
    this.#update().catch(() => undefined)
  }

  async #update(): Promise<void> {
    const { cluster, topic } = this.#context
    const subscribers = await cluster.subscribers(topic, this.#filter)
    if (this.#context.isClosed) return
    const listed = new Map(subscribers.map((one) => [idOf(one), one]))
    listed.delete(idOf({ name: cluster.localMember().name, process: cluster.processId }))
    this.#unknown = subscribers.unreachable
    for (const [id, replica] of this.#replicas) {
      // The list of such a member can lack a live process. A poll fails if the process has exited.
      const isUnknown = this.#unknown.includes(replica.owner.name)
      replica.setListed(listed.has(id) || (isUnknown && replica.isListed))
      if (!replica.isListed) this.#owner.forget(replica.owner)
      else if (isUnknown || !replica.isCurrent) replica.poll()
    }
    for (const [id, owner] of listed) if (!this.#replicas.has(id)) this.#add(id, owner)
    if (this.unreachable.length === 0) this.#onProgress?.()
  }

  /** Handles a page or a poll. */
  receive(message: Message): string | undefined {
    const sender = { name: message.source, process: message.process }
    const replica = this.#replicas.get(idOf(sender))
    if (!message.isRequest) return void replica?.receive(message)
    let poll: Poll
    try {
      poll = readPoll(message.text())
    } catch {
      return void this.#context.dropped('malformed')
    }
    // The sender has reopened the presence or had dropped this process, so its session here is gone.
    if (poll.session === 0 && replica?.session) replica.poll()
    return this.#owner.poll(sender, poll)
  }

  onMessagesLost(source: string): void {
    for (const replica of this.#replicas.values()) if (replica.owner.name === source) replica.poll()
  }

  close(): void {
    for (const replica of this.#replicas.values()) replica.close()
    this.#replicas.clear()
    this.#unknown = []
    this.#onProgress?.()
  }

  #outdated(): Replica[] {
    return [...this.#replicas.values()].filter(({ isListed, isCurrent }) => isListed && !isCurrent)
  }

  #add(id: string, owner: Subscriber): void {
    const replica = new Replica(this.#context, owner, {
      progress: () => this.#onProgress?.(),
      ended: () => this.#replicas.get(id) === replica && this.#replicas.delete(id),
    })
    this.#replicas.set(id, replica)
    replica.poll()
  }
}
