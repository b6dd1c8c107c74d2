/**
 * Requests the refutation of a suspect whose timeout is nearly over. Gossip can miss one node, which
 * would then declare a live member dead. The path to the suspect may be cut for this node alone, so
 * a few other members are asked too.
 */
import { fromLatin } from '../../util/bytes.ts'
import { TokenBucket } from '../../util/rate-limits.ts'
import { formatIp } from '../../wire/address.ts'
import type { GossipContext } from '../context.ts'
import type { Announcer } from '../membership/announcer.ts'
import type { SuspicionTimers } from '../membership/suspicion.ts'
import type { PushPull } from '../push-pull/push-pull.ts'

/** Further requests are skipped and counted. With this many suspects, the cause is not a lost refutation. */
const MAX_REQUESTS_PER_SECOND = 64
const MAX_CONCURRENT_PUSH_PULLS = 4

export class RefutationRequests {
  readonly #context: GossipContext
  readonly #announcer: Announcer
  readonly #suspicions: SuspicionTimers
  readonly #pushPull: PushPull
  readonly #budget = new TokenBucket(MAX_REQUESTS_PER_SECOND, MAX_REQUESTS_PER_SECOND)
  #pushPulls = 0

  constructor(context: GossipContext, announcer: Announcer, suspicions: SuspicionTimers, pushPull: PushPull) {
    this.#context = context
    this.#announcer = announcer
    this.#suspicions = suspicions
    this.#pushPull = pushPull
  }

  send(row: number): void {
    const { counters, clock, self } = this.#context
    if (!this.#budget.take(clock.now)) return counters.add('folkmoot.appeals-skipped')
    counters.add('folkmoot.appeals')
    this.#announcer.sendOwnState(row)
    // If this node is an accuser, repeating its suspicion is enough: a member that has the
    // refutation responds with it.
    if (this.#suspicions.isAccuser(row, self.key)) return this.#announcer.repeatSuspicion(row)
    const [accuser] = this.#suspicions.suspectedBy(row)
    if (accuser === undefined) this.#announcer.askAbout(row)
    else this.#announcer.askForRefutation(row, fromLatin(accuser))
  }

  /** The suspect has answered its final check, so its state has the refutation. */
  pull(row: number): void {
    const { members } = this.#context
    if (this.#pushPulls >= MAX_CONCURRENT_PUSH_PULLS) return
    this.#pushPulls += 1
    const done = () => {
      this.#pushPulls -= 1
    }
    const exchange = { reason: 'sync', oldEvents: 'unasked', done } as const
    this.#pushPull.start(formatIp(members.address(row)), members.port[row], exchange)
  }
}
