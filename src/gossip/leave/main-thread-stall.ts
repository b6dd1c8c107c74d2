/**
 * Gossip's reaction when the application's main thread stalls (option `hostStall`), and when it
 * recovers. The detector reports both.
 *
 *     action   on a stall                                          on recovery
 *     report   nothing                                             nothing
 *     tag      a tag tells all peers                               the tag is removed
 *     fail     no refutations, no push/pulls, no acks over TCP     suspicions are refuted
 *     leave    this node leaves                                    nothing
 */

import { STALL_TAG } from '../../options/reserved-tags.ts'
import type { GossipContext } from '../context.ts'
import type { LocalTags } from '../local/local-tags.ts'
import type { Refutation } from '../membership/refutation.ts'
import type { GracefulLeave } from './leave.ts'

export class MainThreadStall {
  readonly #context: GossipContext
  readonly #tags: LocalTags
  readonly #refutation: Refutation
  readonly #gracefulLeave: GracefulLeave

  constructor(context: GossipContext, tags: LocalTags, refutation: Refutation, gracefulLeave: GracefulLeave) {
    this.#context = context
    this.#tags = tags
    this.#refutation = refutation
    this.#gracefulLeave = gracefulLeave
  }

  onChange(state: 'stalled' | 'recovered'): void {
    const { settings, counters, self } = this.#context
    const isStalled = state === 'stalled'
    switch (settings.hostStall.action) {
      case 'report':
        return
      case 'tag':
        if (!this.#tags.setAdded(isStalled ? { [STALL_TAG]: 'true' } : {}))
          counters.add('drop.stall-tag-too-long')
        return
      case 'fail':
        if (isStalled) self.isMuted = true
        else this.#refutation.unmute()
        return
      case 'leave':
        if (isStalled) this.#gracefulLeave.start()
    }
  }
}
