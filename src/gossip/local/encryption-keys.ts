/**
 * Installs the keys that dispatch has chosen. Gossip uses them for its streams and passes them to
 * the detector. Dispatch gets an acknowledgement when both have them.
 *
 *     dispatch -- keyring 7 --> gossip -- keyring 7 --> detector
 *     dispatch <- keyring-set 7 -- gossip <- keyring-set 7 -- detector
 */

import type { ToGossip } from '../../mail/mail.ts'
import { showWarning } from '../../util/log-limiter.ts'
import type { Gauges } from '../../util/metric-names.ts'
import { exposesKey } from '../../wire/messages/key-messages.ts'
import { isLoopback, scopeOf } from '../../wire/networks.ts'
import type { GossipContext } from '../context.ts'
import type { GossipEnvironment } from '../environment.ts'

export type KeyMail = Extract<ToGossip, { type: 'keyring' | 'keyring-set' }>

export class EncryptionKeys {
  readonly #context: GossipContext
  readonly #environment: GossipEnvironment

  constructor(context: GossipContext, environment: GossipEnvironment) {
    this.#context = context
    this.#environment = environment
  }

  /** Number of keys. */
  get size(): number {
    return this.#context.framing.encryption.keyring.size
  }

  get gauges(): Gauges {
    const { verifyIncoming, verifyOutgoing } = this.#context.framing.encryption
    return {
      keys: this.size,
      'keys.verify-incoming': Number(verifyIncoming),
      'keys.verify-outgoing': Number(verifyOutgoing),
    }
  }

  receive(mail: KeyMail): void {
    const { framing, broadcasts, outbox } = this.#context
    const { memory } = this.#environment
    if (mail.type === 'keyring-set') return outbox.toDispatch(mail)
    framing.encryption.keyring.replace(mail.keys)
    Object.assign(framing.encryption, mail.verify)
    memory?.saveKeys(mail.keys)
    if (mail.verify !== undefined) memory?.saveVerification(mail.verify)
    // With the first key, packets have less room for broadcasts.
    broadcasts.dropTooLong()
    broadcasts.queries.dropMatching((message) => exposesKey(message, framing))
    outbox.toDetector(mail)
  }

  /** Warns if this node is publicly reachable and has no keys. */
  begin(): void {
    if (!isLoopback(this.#context.settings.bindIp)) this.warnIfPublic()
  }

  /** Warns if the advertised address is public and there are no keys. */
  warnIfPublic(): void {
    const { ip } = this.#context.self
    if (scopeOf(ip) !== 'public' || this.size > 0) return
    const risk = 'anyone who can reach its ports can impersonate any member (see encryptionKeys)'
    showWarning(this.#context, `reached at the public address ${ip} without encryption keys: ${risk}`)
  }
}
