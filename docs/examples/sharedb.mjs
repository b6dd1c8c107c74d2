/**
 * Replaces Redis in ShareDB: `new ShareDB({ db, pubsub: new ClusterPubSub(cluster) })`.
 * All instances still need the same database, from which a client fetches an operation that it has missed.
 */
import { hash } from 'node:crypto'
// @ts-expect-error ShareDB has no type declarations.
import ShareDB from 'sharedb'

/** One topic keeps the order across channels, as Redis does. */
const TOPIC = 'sharedb'

/** Clients choose the names of channels, which can be longer than a subject. */
const subjectOf = (/** @type {string} */ channel) => hash('sha256', channel)

/** @typedef {(error?: unknown) => void} Done */

export class ClusterPubSub extends ShareDB.PubSub {
  #cluster
  /** @type {Map<string, import('folkmoot').Subscription>} */
  #subscriptions = new Map()

  /**
   * @param {import('folkmoot').Cluster} cluster
   * @param {{ prefix?: string }} [options]
   */
  constructor(cluster, options) {
    super(options)
    this.#cluster = cluster
  }

  /**
   * @param {string} channel
   * @param {Done} done
   */
  _subscribe(channel, done) {
    try {
      const subscription = this.#cluster.subscribe(TOPIC, (message) => super._emit(channel, message.json()), {
        subject: subjectOf(channel),
      })
      this.#subscriptions.set(channel, subscription)
      subscription.ready.then(() => done(), done)
    } catch (error) {
      done(error)
    }
  }

  /**
   * @param {string} channel
   * @param {Done} done
   */
  _unsubscribe(channel, done) {
    this.#subscriptions.get(channel)?.close()
    this.#subscriptions.delete(channel)
    done()
  }

  /**
   * @param {string[]} channels
   * @param {unknown} data
   * @param {Done} done
   */
  _publish(channels, data, done) {
    const json = JSON.stringify(data)
    const sent = channels.map((channel) =>
      this.#cluster.publish(TOPIC, json, { subject: subjectOf(channel) }),
    )
    Promise.all(sent).then(() => done(), done)
  }
}
