/**
 * Crashes the actors of real members. The threads of such a member start as usual, except that they
 * load `thread-preload.ts` first. Actors without threads are instrumented in this thread.
 */
import { syncBuiltinESMExports } from 'node:module'
import threads, { type MessagePort, type ResourceLimits, type WorkerOptions } from 'node:worker_threads'
import type { ActorName } from '../../../src/errors/errors.ts'
import { Gossip } from '../../../src/gossip/gossip.ts'
import type { CommandType } from '../../../src/mail/commands.ts'
import { modulePath } from '../checkout.ts'
import { commandKey, type Fault, instrumentRuntimes, MALFORMED, type Runtime } from './runtimes.ts'
import type { FaultData } from './thread-preload.ts'

export type { Fault }

export interface PlantOptions {
  readonly limits?: ResourceLimits
  /** Dispatch throws once, before it has delivered the first events. */
  readonly crashesAtStart?: boolean
}

/** A crash must not depend on the default that an unhandled rejection ends a thread. */
const THREAD_OPTIONS = [
  '--unhandled-rejections=none',
  '--require',
  modulePath('test/support/faults/thread-preload.ts'),
]

const armed = new Int32Array(new SharedArrayBuffer(4))
const faultsByName = new Map<string, Faults>()

/** The faults of all members with one name. */
export class Faults {
  readonly #limits: ResourceLimits | undefined
  readonly #ports: MessagePort[] = []
  readonly #local = new Map<ActorName, Runtime>()
  #crashesAtStart: boolean

  constructor({ limits, crashesAtStart = false }: PlantOptions) {
    this.#limits = limits
    this.#crashesAtStart = crashesAtStart
  }

  /** Crashes a running actor. Without threads, the only fault is `throw`. */
  inject(actor: ActorName, fault: Fault): void {
    for (const port of this.#ports) port.postMessage({ actor, fault })
    this.#local.get(actor)?.receive(MALFORMED[actor])
  }

  /** An actor has begun in this thread. */
  addLocal(actor: ActorName, runtime: Runtime): void {
    this.#local.set(actor, runtime)
    if (actor === 'dispatch' && this.#takeStartCrash()) runtime.receive(MALFORMED.dispatch)
  }

  threadOptions(options: WorkerOptions): WorkerOptions {
    const { port1, port2: port } = new threads.MessageChannel()
    port1.unref()
    this.#ports.push(port1)
    const hasDispatch = options.name === 'folkmoot dispatch' || options.name === 'folkmoot member'
    const faults: FaultData = { port, armed, crashesAtStart: hasDispatch && this.#takeStartCrash() }
    return {
      ...options,
      ...(this.#limits && { resourceLimits: this.#limits }),
      execArgv: [...(options.execArgv ?? []), ...THREAD_OPTIONS],
      workerData: { ...options.workerData, faults },
      transferList: [...(options.transferList ?? []), port],
    }
  }

  #takeStartCrash(): boolean {
    const crashes = this.#crashesAtStart
    this.#crashesAtStart = false
    return crashes
  }
}

/** Lets a test crash the members that are created with this name from now on. */
export function plant(nodeName: string, options: PlantOptions = {}): Faults {
  const faults = new Faults(options)
  faultsByName.set(nodeName, faults)
  return faults
}

/** The next member that runs this command throws. With threads, its name must have been planted. */
export function throwAtCommand(actor: ActorName, type: CommandType): void {
  Atomics.store(armed, 0, commandKey(actor, type))
}

threads.Worker = class extends threads.Worker {
  constructor(file: string | URL, options: WorkerOptions = {}) {
    super(file, faultsByName.get(options.workerData?.settings?.nodeName)?.threadOptions(options) ?? options)
  }
}
syncBuiltinESMExports()

instrumentRuntimes(armed, (actor, runtime, mail) => {
  const { type, self } = mail as { type: string; self: { name: string } }
  if (type === 'begin') faultsByName.get(self.name)?.addLocal(actor, runtime)
})

// Dispatch gets no mail with the member's name, so it is reached through gossip.
const { receive } = Gossip.prototype
Gossip.prototype.receive = function (mail, now) {
  if (mail.type === 'begin')
    faultsByName.get(mail.self.name)?.addLocal('dispatch', {
      receive: (malformed) => this.context.outbox.toDispatch(malformed as never),
    })
  receive.call(this, mail, now)
}
