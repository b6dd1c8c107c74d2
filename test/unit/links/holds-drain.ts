import { type PendingWork, pendingWork } from '../../../src/cluster/lifecycle/pending-work.ts'
import type { Links } from '../../../src/links/links.ts'

/** The condition that a drain passes to `finishSending()`, in a process that has only links. */
export function holdsDrain(links: Links): () => boolean {
  const sources = {
    links,
    handlers: { namesWithMessages: [] },
    listeners: {},
    readers: { poll: () => false },
  }
  const list: PendingWork[] = Reflect.apply(pendingWork, undefined, [sources, true])
  return () => list.some((work) => work.holdsDrain?.())
}
