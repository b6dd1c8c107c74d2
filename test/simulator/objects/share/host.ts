/** One term of a host process: the actors of a simulated share, and the connections of the other processes. */
import { CrashMemory, newCrashMemory } from '../../../../src/gossip/crash-memory.ts'
import type { Reply } from '../../../../src/mail/actor.ts'
import { type Command, isFor, type StateBeforeCrash } from '../../../../src/mail/commands.ts'
import type { Self } from '../../../../src/mail/mail.ts'
import type { NodeShare } from '../../../../src/simulator/node/application.ts'
import { facadeOf } from '../../../../src/simulator/node/main-thread.ts'
import { restoredAfter, settingsAfter } from '../../../../workers/main-thread/continuation.ts'
import type { Hello } from '../../../../workers/share/handshake.ts'
import { HOST_ID, HostState } from '../../../../workers/share/host-state.ts'
import type { LifelineEnd } from '../../../../workers/share/lifeline.ts'
import type { Replica, ToAttached } from '../../../../workers/share/mail.ts'
import type { SharingProcess } from './process.ts'
import type { SimulatedShare } from './share.ts'

const TICK_INTERVAL_MS = 50

/** What a process has kept of the previous host process. */
export interface Inheritance {
  readonly self: Self
  readonly replica: Replica
  readonly knownMembers: Uint8Array
}

export class SimulatedHost {
  readonly process: SharingProcess
  readonly start: NodeShare['start']
  readonly state: HostState
  isOver = false
  readonly #share: SimulatedShare
  readonly #connections = new Map<number, SharingProcess>()
  #lastId = HOST_ID

  constructor(share: SimulatedShare, process: SharingProcess, inherited: Inheritance | undefined) {
    const { node, world, lifelines } = share
    const { processId } = process.settings
    const tags = process.processTags()
    const bytes = new Uint8Array(newCrashMemory())
    bytes.set(inherited?.replica.memory ?? [])
    const memory = new CrashMemory(bytes.buffer)
    const saved = memory.recall()
    const { name, ip, port } = node
    const self = inherited?.self ?? { name, ip, port, bindPort: port, shareId: processId }
    const crash: StateBeforeCrash | undefined = inherited && {
      incarnation: saved.incarnation,
      knownMembers: inherited.knownMembers,
      seeds: [],
      shared: { tags, overrides: inherited.replica.overrides, expected: inherited.replica.processes - 1 },
    }
    this.#share = share
    this.process = process
    this.start = { self, memory, restored: crash && restoredAfter(undefined, saved, crash) }
    node.settings = crash ? settingsAfter(process.settings, saved) : process.settings
    const others = [...lifelines.keys()].filter((id) => id !== processId)
    this.state = new HostState(
      node.settings,
      { self, tags: node.settings.tags, shared: crash?.shared, others, isContinued: crash !== undefined },
      {
        pid: processId,
        memory: bytes,
        now: () => world.now,
        respond: () => undefined,
        send: (id, mail) => this.#send(id, mail),
        disconnect: (id) => this.disconnect(id),
        ask: (command, done) => this.#ask(command, done),
        tell: (mail) => node.mailboxes.dispatch?.send(mail),
        relay: (mail) => node.mailboxes.gossip?.send(mail),
        watch: (id, ended) => this.#watch(id, ended),
        crashed: (id) => {
          lifelines.delete(id)
          process.thread.run(() => process.events.receive({ type: 'process-crashed', lifeline: '' }))
        },
        forget: (id) => void lifelines.delete(id),
      },
    )
  }

  begin(): void {
    const { node, world } = this.#share
    node.facade = facadeOf(this.process.thread, this.process.events, () => undefined)
    world.boot(node)
    this.#tick()
  }

  /** Returns the ID of the connection. */
  accept(process: SharingProcess, hello: Hello): number {
    const id = ++this.#lastId
    this.#connections.set(id, process)
    this.run(() => this.state.onHello(id, hello))
    return id
  }

  /** Runs a task in the member's thread, after those that it has already got. */
  run(task: () => void, delayMs = 0): void {
    const { schedule } = this.#share.world
    schedule.at(schedule.now + delayMs, () => this.isOver || task())
  }

  disconnect(id: number): void {
    const process = this.#connections.get(id)
    if (!this.#connections.delete(id)) return
    process?.soon(() => process.onLost())
    this.run(() => this.state.onDisconnected(id))
  }

  /** Hands the member over if a process can take it. */
  async close(): Promise<void> {
    const { process, state } = this
    const inTurn = <Value>(start: (done: (value: Value) => void) => void): Promise<Value> =>
      new Promise((resolve) => this.run(() => start((value) => process.soon(() => resolve(value)))))
    const hasOthers = await inTurn<boolean>((done) => state.handOver(done))
    state.onClosing()
    await inTurn((done) => this.#ask({ type: 'sync' }, done))
    if (hasOthers) this.#share.node.announceRestart()
    state.onClosed()
    this.end()
  }

  end(): void {
    this.isOver = true
    this.#share.node.kill()
    for (const id of this.#connections.keys()) this.disconnect(id)
  }

  #tick(): void {
    this.state.tick()
    this.run(() => this.#tick(), TICK_INTERVAL_MS)
  }

  #send(id: number, mail: ToAttached): void {
    const process = this.#connections.get(id)
    const copy = structuredClone(mail)
    process?.soon(() => process.receive(copy))
  }

  #ask(command: Command, done: (reply: Reply<unknown>) => void): void {
    const { node } = this.#share
    const { detector, gossip, dispatch } = node.mailboxes
    const id = node.expectReply((reply) => this.run(() => done(reply)))
    node.mayLeave ||= command.type === 'leave'
    if (isFor('detector', command)) detector?.send({ type: 'command', id, command })
    else if (isFor('gossip', command)) gossip?.send({ type: 'command', id, command })
    else if (isFor('dispatch', command)) dispatch?.send({ type: 'command', id, command })
  }

  #watch(processId: number, ended: (end: LifelineEnd) => void): () => void {
    let isStopped = false
    const poll = (): void => {
      const lifeline = this.#share.lifelines.get(processId)
      if (isStopped) return
      if (lifeline === 'open') this.run(poll, TICK_INTERVAL_MS)
      else ended(lifeline ?? 'closed')
    }
    this.run(poll, TICK_INTERVAL_MS)
    return () => {
      isStopped = true
    }
  }
}
