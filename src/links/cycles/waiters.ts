/** The publishers that wait for room, each with what its subscriber has reported. */
import type { Link } from '../connection/link.ts'
import type { LinkOutbox, PublisherWait } from '../connection/outbox.ts'
import { CYCLE_LENGTH, type WaitChain } from '../frames/wait-chain.ts'
import type { Peer } from '../sending/peer.ts'

export interface Waiter {
  readonly wait: PublisherWait
  readonly outbox: LinkOutbox
  readonly link: Link | undefined
  readonly chain: WaitChain
  readonly member: string
  /** Whether the stalled handlers in question seem not to depend on these publishers. */
  readonly isUnrelatedLoop: boolean
}

export function waitersByHandler(peers: readonly Peer[]): Map<string, Waiter[]> {
  const byHandler = new Map<string, Waiter[]>()
  for (const { name, ledger, link } of peers)
    for (const wait of ledger.outbox.waits) {
      // A receiver of Folkmoot 0.7 or older reports nothing.
      const chain = link?.supports('waitChains')
        ? wait.lane.cycle.chain
        : { possible: CYCLE_LENGTH, certain: 0 }
      const waiters = byHandler.get(wait.handlerTopic) ?? []
      waiters.push({ wait, outbox: ledger.outbox, link, chain, member: name, isUnrelatedLoop: false })
      byHandler.set(wait.handlerTopic, waiters)
    }
  return byHandler
}
