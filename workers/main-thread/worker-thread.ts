/**
 * The main thread's handle of a worker thread. With comlink alone, a call never settles if its
 * thread dies; here all in-flight calls reject.
 */
import { MessageChannel, type MessagePort, receiveMessageOnPort, type Worker } from 'node:worker_threads'
import { type Remote, releaseProxy, wrap } from 'comlink'
import type { ActorName } from '../../src/errors/errors.ts'
import { ActorExited } from '../../src/errors/errors.ts'
import type { Reply } from '../../src/mail/actor.ts'
import type { Command } from '../../src/mail/commands.ts'
import type { ToDispatch, ToMainThread, ToRelay } from '../../src/mail/mail.ts'
import { clearTimeout, setTimeout } from '../../src/system/timers.ts'
import type { Placement } from '../runtime/placement.ts'
import {
  type CommandMail,
  crashOf,
  endpointOf,
  isMail,
  postLinkMail,
  type ReplyMail,
  readMail,
} from '../runtime/ports.ts'

/** How long a thread has to exit before it is terminated. */
const CLOSE_TIMEOUT_MS = 1_000

/** A hint for errors of threads that exit before they have replied. */
const PRELOAD_HINT =
  'the thread loads a module of yours, and before it the files of --require and --import, as the main thread does'

/** Both ends of the port for commands and mail. */
export function commandPorts(): { port: MessagePort; workerPort: MessagePort } {
  const { port1, port2 } = new MessageChannel()
  return { port: port1, workerPort: port2 }
}

export interface ThreadEvents {
  receive(mail: ToMainThread): void
  /** Called once if the thread exits unexpectedly. */
  died(error: ActorExited): void
}

export class Thread {
  readonly api: Remote<Placement>
  readonly #worker: Worker
  readonly #actor: ActorName
  readonly #commands: MessagePort
  readonly #pending = new Set<(error: ActorExited) => void>()
  /** In-flight commands, by ID. */
  readonly #asked = new Map<
    number,
    { resolve(reply: Reply<unknown>): void; reject(error: ActorExited): void }
  >()
  #lastId = 0
  readonly #exit: Promise<void>
  readonly #preloads: boolean
  #hasReplied = false
  #isClosing = false
  #death: ActorExited | undefined

  /** `preloads`: whether the thread first loads the files of `--require` and `--import`. */
  constructor(
    actor: ActorName,
    worker: Worker,
    commands: MessagePort,
    { receive, died }: ThreadEvents,
    preloads = false,
  ) {
    this.#actor = actor
    this.#preloads = preloads
    this.#worker = worker
    this.#commands = commands
    this.api = wrap<Placement>(endpointOf(commands))
    const onMail = (mail: ReplyMail | ToMainThread) => {
      if (mail.type !== 'reply') return receive(mail)
      this.#hasReplied = true
      this.#asked.get(mail.commandId)?.resolve(mail.reply)
      this.#asked.delete(mail.commandId)
    }
    readMail(commands, onMail)
    worker.once('error', (error) => this.#die(error, died))
    // The port closes a few iterations after `close()`, or when the thread exits, in either order.
    const closed = new Promise<void>((resolve) => commands.once('close', resolve))
    const exited = new Promise<void>((resolve) => {
      worker.once('exit', () => {
        // Closing the port would drop the last events and log lines.
        for (let last = receiveMessageOnPort(commands); last; last = receiveMessageOnPort(commands))
          if (isMail<ReplyMail | ToMainThread>(last.message)) onMail(last.message)
        if (!this.#isClosing) this.#die(undefined, died)
        commands.close()
        resolve()
      })
    })
    // Comlink keeps the port until the proxy is released, and the port's listeners keep
    // this object.
    this.#exit = Promise.all([exited, closed]).then(() => this.api[releaseProxy]())
  }

  /**
   * Calls a function of the thread. Rejects with ActorExited if the thread exits before it replies.
   */
  call<Value>(send: (api: Remote<Placement>) => Promise<Value>): Promise<Value> {
    if (this.#death !== undefined) return Promise.reject(this.#death)
    return new Promise((resolve, reject) => {
      this.#pending.add(reject)
      send(this.api)
        .then((value) => {
          this.#hasReplied = true
          resolve(value)
        }, reject)
        .finally(() => this.#pending.delete(reject))
    })
  }

  /** Sends a command. Rejects as `call` does. */
  ask(command: Command): Promise<Reply<unknown>> {
    if (this.#death !== undefined) return Promise.reject(this.#death)
    const mail: CommandMail = { type: 'command', commandId: ++this.#lastId, command }
    return new Promise((resolve, reject) => {
      this.#commands.postMessage(mail)
      this.#asked.set(mail.commandId, { resolve, reject })
    })
  }

  /** Sends mail that has no reply. */
  post(mail: ToDispatch | ToRelay): void {
    if (mail.type === 'link-write') postLinkMail(this.#commands, mail)
    else this.#commands.postMessage(mail)
  }

  /** Asks the thread to exit, and terminates it if it does not. Resolves when it has exited. */
  async close(): Promise<void> {
    this.#isClosing = true
    if (this.#death !== undefined) {
      await this.#exit
      return
    }
    const timer = setTimeout(() => this.#worker.terminate(), CLOSE_TIMEOUT_MS)
    await Promise.race([this.api.close(), this.#exit])
    await this.#exit
    clearTimeout(timer)
    this.#rejectAll(new ActorExited(this.#actor))
    this.#commands.close()
  }

  #die(cause: unknown, died: (error: ActorExited) => void): void {
    if (this.#death !== undefined) return
    const crash = crashOf(cause, this.#actor)
    const hint = this.#preloads && !this.#hasReplied ? PRELOAD_HINT : undefined
    const death = new ActorExited(crash.actor, crash.cause, hint)
    this.#death = death
    this.#rejectAll(death)
    died(death)
  }

  #rejectAll(error: ActorExited): void {
    for (const reject of this.#pending) reject(error)
    for (const { reject } of this.#asked.values()) reject(error)
    this.#pending.clear()
    this.#asked.clear()
  }
}
