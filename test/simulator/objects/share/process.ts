/** One process of a simulated share. It stands in for `SharedActors`. */
import type { ActorEvents, Actors } from '../../../../src/cluster/environment.ts'
import { ActorExited } from '../../../../src/errors/errors.ts'
import type { LinkStreams } from '../../../../src/links/context.ts'
import type { Reply } from '../../../../src/mail/actor.ts'
import type { Command } from '../../../../src/mail/commands.ts'
import type { DeliveryControl, ToRelay } from '../../../../src/mail/mail.ts'
import type { StreamEvents } from '../../../../src/mail/transport.ts'
import type { Settings } from '../../../../src/options/options.ts'
import { SimulatedLinkStreams } from '../../../../src/simulator/node/link-streams.ts'
import type { SimulatedMainThread } from '../../../../src/simulator/node/main-thread.ts'
import type { SimulatedNode } from '../../../../src/simulator/node/node.ts'
import type { ShareProcess } from '../../../../src/simulator/node/share-process.ts'
import { deferred } from '../../../../src/util/deferred.ts'
import { VERSION } from '../../../../src/util/version.ts'
import { PROTOCOL } from '../../../../workers/share/handshake.ts'
import { HOST_ID } from '../../../../workers/share/host-state.ts'
import type { TagsSet, ToAttached, ToHost } from '../../../../workers/share/mail.ts'
import type { Tags } from '../../../../workers/share/processes.ts'
import { replyWhileWaiting } from '../../../../workers/share/waiting.ts'
import { type Inheritance, SimulatedHost } from './host.ts'
import type { SimulatedShare } from './share.ts'

const MAX_POLL_MS = 100

type Mail<Type> = Extract<ToAttached, { type: Type }>

interface Call {
  readonly command: Command
  resolve(reply: Reply<unknown>): void
  reject(error: Error): void
}

export class SharingProcess implements ShareProcess, Actors {
  declare settings: Settings
  declare events: ActorEvents
  declare thread: SimulatedMainThread
  isUp = false
  readonly #share: SimulatedShare
  readonly #started = deferred<Actors>()
  /** The commands without a reply, by their ID. */
  readonly #calls = new Map<number, Call>()
  readonly #streams: LinkStreams[] = []
  /** The host process, and the ID of this process there. Undefined during a take-over. */
  #connection: { readonly host: SimulatedHost; readonly id: number } | undefined
  /** Undefined until a host process has admitted this one. */
  #member: Omit<Inheritance, 'knownMembers'> | undefined
  #successor: Mail<'closed'>['successor'] | undefined
  #death: ActorExited | undefined
  #tags: Tags = {}
  #lastCallId = 0
  #hasLeft = false

  constructor(share: SimulatedShare) {
    this.#share = share
  }

  get node(): SimulatedNode {
    return this.#share.node
  }

  get isHost(): boolean {
    return this.#connection?.id === HOST_ID
  }

  startActors(settings: Settings, events: ActorEvents, thread: SimulatedMainThread): Promise<Actors> {
    Object.assign(this, { settings, events, thread, isUp: true })
    this.#tags = settings.tags
    this.#find(undefined, this.#share.hasProcess ? Number.POSITIVE_INFINITY : 0)
    this.#share.lifelines.set(settings.processId, 'open')
    return this.#started.promise
  }

  linkStreams(events: StreamEvents, run: (task: () => void) => void): LinkStreams {
    const streams = new SimulatedLinkStreams(this.#share.world.network, this.node, events, run)
    this.#streams.push(streams)
    return streams
  }

  processTags(): Tags {
    return this.#tags
  }

  ask(command: Command): Promise<Reply<unknown>> {
    const isLocal = command.type === 'confirm-start' || (this.#hasLeft && !this.isHost)
    const reply = isLocal ? replyWhileWaiting(command, this.settings) : undefined
    if (reply !== undefined) return Promise.resolve(reply)
    return new Promise((resolve, reject) => {
      this.#calls.set(++this.#lastCallId, { command, resolve, reject })
      this.#send({ type: 'command', commandId: this.#lastCallId, command })
    })
  }

  credit(mail: DeliveryControl): void {
    this.#send({ type: 'control', mail })
  }

  relay(mail: ToRelay): void {
    this.#send({ type: 'relay', mail })
  }

  async shutdown(): Promise<void> {
    this.#share.lifelines.delete(this.settings.processId)
    if (this.isHost) await this.#connection?.host.close()
    else this.#send({ type: 'goodbye' })
    this.kill()
  }

  kill(): void {
    const { lifelines } = this.#share
    const { host, id = HOST_ID } = this.#connection ?? {}
    this.isUp = false
    if (lifelines.has(this.settings.processId)) lifelines.set(this.settings.processId, 'crashed')
    for (const streams of this.#streams) void streams.close()
    if (id !== HOST_ID) host?.run(() => host.disconnect(id))
    else if (host?.isOver === false) host.end()
  }

  /** Runs a task on the main thread. */
  soon(task: () => void, delayMs = 0): void {
    const { schedule } = this.#share.world
    schedule.at(schedule.now + delayMs, () => this.thread.run(task))
  }

  receive(mail: ToAttached): void {
    const member = this.#member
    if (mail.type === 'begin') this.#member = mail
    else if ('replica' in mail && member !== undefined) this.#member = { ...member, replica: mail.replica }
    if (mail.type === 'begin') this.#onFound()
    else if (mail.type === 'closed') this.#successor = mail.successor
    else if (mail.type === 'reply') this.#settle(mail.commandId, mail.reply)
    else if (mail.type === 'prepare')
      this.#send({ type: 'readiness', readiness: this.#hasLeft ? 'unable' : 'ready' })
    else if (mail.type === 'mail') {
      member?.replica.memory.set(mail.clocks)
      this.events.receive(mail.mail)
    }
  }

  /** The connection to the host process has ended. After a hand-over, the next one gets the open commands. */
  onLost(): void {
    const [member, successor] = [this.#member, this.#successor]
    this.#connection = this.#successor = undefined
    if (!this.isUp) return
    if (member === undefined) return this.#find(undefined, Number.POSITIVE_INFINITY)
    if (successor === undefined) {
      const death = new ActorExited('gossip', new Error('the host process has exited'))
      for (const { reject } of this.#calls.values()) reject(death)
      this.#calls.clear()
      this.#death = this.#hasLeft ? undefined : death
      if (!this.#hasLeft && this.events.crashed(death) === 'end') return this.events.ended(death)
    }
    const { world, takeOverMs } = this.#share
    const waitMs = { you: 0, other: 2 * MAX_POLL_MS, none: 0, crash: takeOverMs }[successor ?? 'crash']
    this.#find({ ...member, knownMembers: this.events.knownMembers() }, world.now + waitMs)
  }

  /** Attaches to the host process, or becomes it if there is none at `hostAt`. */
  #find(inherited: Inheritance | undefined, hostAt: number): void {
    const share = this.#share
    if (!this.isUp) return
    if (share.node.isUp) {
      const { nodeName, label, processId } = this.settings
      const id = share.host.accept(this, {
        ...{ protocol: PROTOCOL, version: VERSION, pid: processId, linkId: processId, nodeName, label },
        ...{
          tags: this.#tags,
          isReturning: inherited !== undefined && !this.#hasLeft,
          hasLeft: this.#hasLeft,
        },
      })
      this.#connection = { host: share.host, id }
      this.#sendCalls()
    } else if (share.world.now >= hostAt && !this.#hasLeft) {
      share.host = new SimulatedHost(share, this, inherited)
      this.#connection = { host: share.host, id: HOST_ID }
      share.host.begin()
      this.#sendCalls()
      this.#onFound()
    } else this.soon(() => this.#find(inherited, hostAt), share.random.next() * MAX_POLL_MS)
  }

  #sendCalls(): void {
    for (const [commandId, { command }] of this.#calls) this.#send({ type: 'command', commandId, command })
  }

  #onFound(): void {
    if (this.#death !== undefined) this.events.restarted(this.#death)
    this.#death = undefined
    this.#started.resolve(this)
  }

  #send(mail: ToHost): void {
    if (this.#connection === undefined) return
    const { host, id } = this.#connection
    const { gossip, dispatch } = this.node.mailboxes
    const copy = structuredClone(mail)
    host.run(() => {
      if (id !== HOST_ID) host.state.receive(id, copy)
      else if (copy.type === 'control') dispatch?.send(copy.mail)
      else if (copy.type === 'relay') gossip?.send(copy.mail)
      else if (copy.type === 'command')
        host.state.command(id, copy.command, (reply) => this.soon(() => this.#settle(copy.commandId, reply)))
    })
  }

  #settle(callId: number, reply: Reply<unknown>): void {
    const call = this.#calls.get(callId)
    this.#calls.delete(callId)
    if (call?.command.type === 'leave') {
      this.#hasLeft = true
      this.#share.lifelines.delete(this.settings.processId)
    }
    if (call?.command.type !== 'set-tags' || !reply.ok) return call?.resolve(reply)
    const { own, error } = reply.value as TagsSet
    this.#tags = own
    call.resolve(error === undefined ? { ...reply, value: null } : { ok: false, error })
  }
}
