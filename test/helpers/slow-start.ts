/** A `Cluster.create()` that a test holds while the actors already run, as a busy main thread does. */
import type { ClusterOptions } from 'folkmoot'
import { Cluster } from '../../src/cluster/cluster.ts'
import type { MainThread } from '../../src/cluster/environment.ts'
import type { ToFacade } from '../../src/mail/mail.ts'
import { deferred } from '../../src/util/deferred.ts'
import { mainThread } from '../../workers/main-thread/main-thread.ts'
import type { Scope } from '../harness/processes/namespaces.ts'
import { eventually } from './eventually.ts'

export class SlowStart {
  /** The types of the mail that the actors have sent. */
  readonly mail: ToFacade['type'][] = []
  readonly actorsRun: Promise<unknown>
  readonly #finished = deferred<void>()
  readonly #cluster: Promise<Cluster>

  constructor(t: Scope, options: ClusterOptions) {
    const running = deferred<void>()
    const startActors: MainThread['startActors'] = async (settings, events, transport) => {
      const receive = (mail: ToFacade) => {
        this.mail.push(mail.type)
        events.receive(mail)
      }
      const actors = await mainThread.startActors(settings, { ...events, receive }, transport)
      running.resolve()
      await this.#finished.promise
      return actors
    }
    this.#cluster = Cluster.createOn({ ...mainThread, startActors }, options)
    this.actorsRun = Promise.race([running.promise, this.#cluster])
    t.after(async () => (await this.finish()).shutdown())
  }

  async received(type: ToFacade['type']): Promise<void> {
    await eventually(`mail of the type ${type}`, () => this.mail.includes(type), { every: 5 })
  }

  /** Lets `create()` go on, and returns its promise. */
  finish(): Promise<Cluster> {
    this.#finished.resolve()
    return this.#cluster
  }
}
