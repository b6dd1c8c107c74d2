/**
 * Serves the other processes that share this member, in the thread of the member. So the main
 * thread of this process takes no part, and may hang.
 *
 * A process that does not read costs only itself: dispatch sends it a few deliveries and then holds
 * its events. If its socket still fills, it is closed, and the process attaches again when it reads
 * again.
 */
import { rmSync } from 'node:fs'
import { createServer, type Server, type Socket } from 'node:net'
import type { Reply } from '../../src/actors/actor.ts'
import type { Command } from '../../src/actors/commands.ts'
import type { Self, ToMainThread } from '../../src/actors/mail.ts'
import { DRAIN_TAG } from '../../src/cluster/members/member.ts'
import { BroadcastTimeout } from '../../src/errors/errors.ts'
import { type SerializedError, serializeError } from '../../src/errors/serialize.ts'
import type { Settings } from '../../src/options/options.ts'
import {
  CLOCKS,
  type Hello,
  type TagsSet,
  type ToAttached,
  type ToHost,
  type Welcome,
} from '../../src/share/mail.ts'
import { Processes, type Tags } from '../../src/share/processes.ts'
import { VERSION } from '../../src/util/version.ts'
import { encodeTags, META_LIMIT } from '../../src/wire/tags.ts'
import type { Placement } from '../runtime/placement.ts'
import { clearInterval, clearTimeout, setInterval, setTimeout } from '../runtime/timers.ts'
import { Frames } from './frames.ts'

/**
 * Facades number their queries, joins and readers. Here each facade has a range of its own, so that
 * no two have one number.
 */
const RANGE = 2 ** 24
/** Bytes that wait in the socket of a process. Beyond it the process is cut off. */
const MOST_WAITING = 64 * 1024 * 1024
const MOST_PROCESSES = 1_024
const HELLO_TIMEOUT = 10_000
/** Milliseconds between two looks whether the crash memory has changed. */
const MEMORY_INTERVAL = 1_000
/**
 * Milliseconds after a take-over until the tags of processes that have not come back are removed.
 */
const SETTLED = 5_000
/** Milliseconds that another process has to get ready to continue the member. */
const WARM_TIMEOUT = 15_000
/** Milliseconds that the others have to read their last mail. */
const LAST_MAIL = 300
/** This process. */
const OWN = 0

const NOTHING: Reply<unknown> = { ok: true, value: null, after: 0 }
const NOBODY_TOLD: Reply<unknown> = { ok: true, value: { told: 0 }, after: 0 }

interface Attached {
  readonly id: number
  readonly frames: Frames<ToAttached, ToHost | Hello>
  readonly queries: Set<number>
  readonly readers: Set<number>
}

export class Host {
  readonly #settings: Settings
  readonly #memory: Uint8Array
  readonly #processes = new Processes()
  readonly #attached = new Map<number, Attached>()
  readonly #sockets = new Set<Socket>()
  #member: Placement | undefined
  #server: Server | undefined
  #lastId = OWN
  #sentMemory = new Uint8Array(0)
  #timer: NodeJS.Timeout | undefined
  #settling: NodeJS.Timeout | undefined
  /** The tags of the member, as text. */
  #published: string
  #isSettled: boolean
  #isEnding = false
  /** Called when the process that is to continue the member is ready, or need not be. */
  #onNext: (answer: 'warm' | 'gone') => void = () => undefined
  /** The leave of the member, when the last process has left. */
  #lastLeave: Promise<Reply<unknown>> | undefined

  constructor(settings: Settings, memory: SharedArrayBuffer) {
    this.#settings = settings
    this.#memory = new Uint8Array(memory)
    this.#processes.add(OWN, settings.share?.tags ?? {})
    this.#published = textOf(settings.tags)
    // Tags that others had before a take-over.
    this.#isSettled = textOf(this.#processes.tags()) === this.#published
  }

  /** Sends mail to the process that it is for. Returns false if that is this one. */
  send(mail: ToMainThread, facade = OWN): boolean {
    if (mail.type === 'watchers') return false
    const isQuery = mail.type === 'query-answers' || mail.type === 'query-ended'
    const id = isQuery ? Math.floor(mail.query / RANGE) : facade
    if (id === OWN) return false
    const attached = this.#attached.get(id)
    if (attached === undefined) return true
    if (mail.type === 'query-ended') attached.queries.delete(mail.query)
    const own = isQuery ? { ...mail, query: mail.query % RANGE } : mail
    attached.frames.send({ type: 'mail', mail: own, clocks: this.#memory.slice(0, CLOCKS) })
    if (attached.frames.backlog > MOST_WAITING) attached.frames.socket.destroy()
    return true
  }

  /**
   * The actors as the main thread of this process calls them. The others can attach once they have
   * begun.
   */
  serve(member: Placement): Placement {
    this.#member = member
    return {
      ...member,
      ask: (command) => this.#ask(OWN, command),
      begin: async (actor, self, restored) => {
        await member.begin(actor, self, restored)
        if (actor === 'detector') await this.#listen(self)
      },
      handOver: () => this.#handOver(),
      close: () => this.#close(member),
    }
  }

  /**
   * Asks another process to get ready to continue the member. Returns whether one has. The newest
   * one is asked: in a rolling restart the others end soon too. If the last ones leave meanwhile,
   * so does the member, and this waits for it.
   */
  async #handOver(): Promise<boolean> {
    this.#processes.leave(OWN)
    for (;;) {
      const next = this.#attached.get(this.#processes.staying.at(-1) ?? OWN)
      if (next === undefined) break
      const answer = await this.#prepare(next)
      if (answer !== 'gone') return answer === 'warm'
    }
    await this.#lastLeave
    return false
  }

  #prepare({ frames }: Attached): Promise<'warm' | 'slow' | 'gone'> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => resolve('slow'), WARM_TIMEOUT)
      this.#onNext = (answer) => {
        clearTimeout(timer)
        resolve(answer)
      }
      frames.socket.once('close', () => this.#onNext('gone'))
      // Its tags and keys may have changed a moment ago.
      frames.send({ type: 'memory', memory: this.#memory.slice() })
      frames.send({ type: 'prepare' })
    })
  }

  /** Ends the member, and then all connections. */
  async #close(member: Placement): Promise<void> {
    this.#isEnding = true
    clearInterval(this.#timer)
    clearTimeout(this.#settling)
    // Nobody can attach from now on. It resolves when all connections have ended.
    const closed = new Promise<void>((resolve) => {
      if (this.#server === undefined) resolve()
      else this.#server.close(() => resolve())
    })
    await member.close()
    for (const { frames } of this.#attached.values()) {
      frames.send({ type: 'closed', memory: this.#memory.slice() })
      frames.socket.end()
    }
    // Whoever does not read gets no more time.
    const cut = setTimeout(() => {
      for (const socket of this.#sockets) socket.destroy()
    }, LAST_MAIL)
    await closed
    clearTimeout(cut)
  }

  #listen(self: Self): Promise<void> {
    const { socket: path = '' } = this.#settings.share ?? {}
    // Left over by a thread of this process that has crashed.
    if (process.platform !== 'win32') rmSync(path, { force: true })
    const server = createServer((socket) => this.#accept(socket, self))
    this.#server = server
    this.#timer = setInterval(() => this.#tellMemory(), MEMORY_INTERVAL)
    this.#settling = setTimeout(() => {
      // After a take-over the member may have later tags than those of the start.
      if (!this.#isSettled) this.#published = ''
      this.#isSettled = true
      void this.#updateTags()
    }, SETTLED)
    return new Promise((resolve, reject) => {
      server.once('error', reject)
      server.listen(path, resolve)
    })
  }

  #accept(socket: Socket, self: Self): void {
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
    if (this.#sockets.size > MOST_PROCESSES) {
      socket.destroy()
      return
    }
    const silent = setTimeout(() => socket.destroy(), HELLO_TIMEOUT)
    let attached: Attached | undefined
    const frames = new Frames<ToAttached, ToHost | Hello>(socket, (mail) => {
      if (attached !== undefined) {
        if ('type' in mail) this.#receive(attached, mail)
        return
      }
      clearTimeout(silent)
      if ('type' in mail) socket.destroy()
      else attached = this.#welcome(frames, mail, self)
    })
    socket.once('close', () => {
      clearTimeout(silent)
      if (attached !== undefined) this.#detach(attached)
    })
  }

  #welcome(frames: Attached['frames'], hello: Hello, self: Self): Attached | undefined {
    const answer = this.#answerTo(hello)
    frames.sendJson(answer)
    if (answer.state !== 'welcome') {
      frames.socket.end()
      return undefined
    }
    this.#lastId += 1
    const id = this.#lastId
    const attached: Attached = { id, frames, queries: new Set(), readers: new Set() }
    this.#attached.set(id, attached)
    this.#processes.add(id, hello.tags)
    frames.send({ type: 'begin', self, memory: this.#memory.slice() })
    const { position } = hello
    this.#member?.tell({ type: 'attach', facade: id, ...(position && { position }) })
    void this.#updateTags()
    return attached
  }

  #answerTo({ version, nodeName, label, tags }: Hello): Welcome {
    const refused = (reason: string): Welcome => ({
      state: 'refused',
      reason: `the process ${process.pid}, which runs the member, ${reason}`,
    })
    if (version !== VERSION)
      return refused(
        `has version ${VERSION} of folkmoot, and this one ${version}. End all processes of the share before the first one with another version starts`,
      )
    for (const [name, here] of Object.entries({ nodeName, label })) {
      const there = name === 'label' ? this.#settings.label : this.#settings.nodeName
      if (here !== there)
        return refused(
          `has the ${name} ${JSON.stringify(there)}, and this one ${JSON.stringify(here)}. A share has one member; another member needs another share`,
        )
    }
    const { length } = encodeTags(
      this.#processes.tags({ id: this.#lastId + 1, tags }),
      this.#settings.protocolVersion,
    )
    if (length > META_LIMIT)
      return refused(
        `has room for tags of ${META_LIMIT} bytes, and the tags of all processes are ${length} bytes together`,
      )
    return { state: this.#isEnding || this.#processes.staying.length === 0 ? 'later' : 'welcome' }
  }

  #detach(attached: Attached): void {
    const { id, queries, readers } = attached
    this.#attached.delete(id)
    this.#processes.remove(id)
    this.#member?.tell({ type: 'detach', facade: id })
    if (this.#isEnding) return
    for (const query of queries) void this.#member?.ask({ type: 'query-close', query })
    for (const reader of readers) void this.#member?.ask({ type: 'end-pings', reader })
    void this.#updateTags()
  }

  #receive(attached: Attached, mail: ToHost): void {
    const { id, frames } = attached
    switch (mail.type) {
      case 'command':
        void this.#ask(id, renumbered(attached, mail.command)).then((reply) =>
          frames.send({ type: 'reply', number: mail.number, reply }),
        )
        break
      case 'control':
        this.#member?.tell({ ...mail.mail, facade: id })
        break
      case 'beat':
        frames.send({ type: 'beat' })
        break
      case 'warm':
        this.#onNext('warm')
        break
      default:
        mail satisfies never
    }
  }

  /** Runs a command of the process with this id. */
  async #ask(id: number, command: Command): Promise<Reply<unknown>> {
    if (command.type === 'leave') {
      // The member may end before the process has its last events, so the answer waits for none.
      if (this.#processes.leave(id)) {
        const reply = await this.#leave()
        return reply.ok ? { ...reply, after: 0 } : reply
      }
      void this.#updateTags()
      return NOBODY_TOLD
    }
    if (command.type === 'set-tags') return this.#setTags(id, command.tags)
    let own = command
    if (command.type === 'respond') own = { ...command, facade: id }
    else if (command.type === 'keep-tags')
      own = {
        ...command,
        tags: this.#processes.tags({ id, tags: this.#processes.ownTags(id, command.tags) }),
      }
    return (await this.#member?.ask(own)) ?? NOTHING
  }

  #leave(): Promise<Reply<unknown>> {
    this.#lastLeave ??= this.#member?.ask({ type: 'leave' }) ?? Promise.resolve(NOBODY_TOLD)
    this.#onNext('gone')
    return this.#lastLeave
  }

  async #setTags(id: number, given: Tags): Promise<Reply<unknown>> {
    const own = { ...this.#processes.ownTags(id, given) }
    const answer = (after: number, error?: SerializedError): Reply<TagsSet> => ({
      ok: true,
      value: { own, ...(error && { error }) },
      after,
    })
    const before = this.#processes.tagsOf(id)
    // At once: the tags of the member may change again while this change is on its way.
    this.#processes.setTags(id, own)
    const all = this.#processes.tags()
    // The others of this share take work as before, and nobody outside has to know that this
    // process does not.
    if (Object.hasOwn(own, DRAIN_TAG) && textOf(all) === this.#published)
      return answer(0, serializeError(new BroadcastTimeout('tags')))
    const reply = await this.#publish(all)
    if (reply.ok) return answer(reply.after)
    if (reply.error.code === 'ERR_BROADCAST_TIMEOUT') return answer(0, reply.error)
    this.#processes.setTags(id, before)
    return reply
  }

  /** A process has come or gone. */
  async #updateTags(): Promise<void> {
    // After a take-over the others come back one after the other, and their tags are in force
    // already.
    if (!this.#isSettled || this.#isEnding || this.#processes.staying.length === 0) return
    const all = this.#processes.tags()
    if (textOf(all) !== this.#published) await this.#publish(all)
  }

  async #publish(tags: Record<string, string>): Promise<Reply<unknown>> {
    this.#published = textOf(tags)
    const reply = this.#member?.ask({ type: 'set-tags', tags })
    // They are in force, and this process may be killed before the next look.
    this.#tellMemory()
    return (await reply) ?? NOTHING
  }

  /**
   * A process that continues the member needs its keys and tags. After a crash it has no more than
   * this.
   */
  #tellMemory(): void {
    if (this.#attached.size === 0 || Buffer.compare(this.#sentMemory, this.#memory) === 0) return
    this.#sentMemory = this.#memory.slice()
    for (const { frames } of this.#attached.values())
      if (frames.backlog === 0) frames.send({ type: 'memory', memory: this.#sentMemory })
  }
}

/** Moves the number in a command to the range of its process, and notes what that has open. */
function renumbered({ id, queries, readers }: Attached, command: Command): Command {
  const own = (number: number, open?: Set<number>) => {
    const moved = id * RANGE + (number % RANGE)
    if (command.type === 'query' || command.type === 'next-pings') open?.add(moved)
    else open?.delete(moved)
    return moved
  }
  if ('reader' in command) return { ...command, reader: own(command.reader, readers) }
  if ('query' in command) return { ...command, query: own(command.query, queries) }
  return 'ticket' in command ? { ...command, ticket: own(command.ticket) } : command
}

function textOf(tags: Tags): string {
  return JSON.stringify(Object.entries(tags).sort(([one], [other]) => (one < other ? -1 : 1)))
}
