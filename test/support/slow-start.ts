/** A `Cluster.create()` that a test holds while the actors already run, as a busy main thread does. */
import type { ClusterOptions } from 'folkmoot'
import { Cluster } from '../../src/cluster/cluster.ts'
import type { ActorEvents, MainThread } from '../../src/cluster/environment.ts'
import type { DeliveryControl, ToFacade } from '../../src/mail/mail.ts'
import { deferred } from '../../src/util/deferred.ts'
import { mainThread } from '../../workers/main-thread/main-thread.ts'
import type { Scope } from './processes/namespaces.ts'

export class SlowStart {
  /** What the actors have sent, and the credit that they have received. */
  readonly mail: ToFacade[] = []
  readonly credits: DeliveryControl[] = []
  readonly actorsRun: Promise<unknown>
  readonly #finished = deferred<void>()
  readonly #cluster: Promise<Cluster>
  #events: ActorEvents | undefined

  constructor(t: Scope, options: ClusterOptions) {
    const running = deferred<void>()
    const startActors: MainThread['startActors'] = async (settings, events, transport) => {
      this.#events = events
      const receive = (mail: ToFacade) => this.receive(mail)
      const actors = await mainThread.startActors(settings, { ...events, receive }, transport)
      const credit = actors.credit.bind(actors)
      actors.credit = (mail) => {
        this.credits.push(mail)
        credit(mail)
      }
      running.resolve()
      await this.#finished.promise
      return actors
    }
    this.#cluster = Cluster.createOn({ ...mainThread, startActors }, options)
    this.actorsRun = Promise.race([running.promise, this.#cluster])
    t.after(async () => (await this.finish()).shutdown())
  }

  /** Passes mail to the facade, as the actors do. */
  receive(mail: ToFacade): void {
    this.mail.push(mail)
    this.#events?.receive(mail)
  }

  has(type: ToFacade['type']): boolean {
    return this.mail.some((mail) => mail.type === type)
  }

  /** Lets `create()` go on, and returns its promise. */
  finish(): Promise<Cluster> {
    this.#finished.resolve()
    return this.#cluster
  }
}
