/** The arguments of `warmUp()`. `links/warm-up.ts` does the work. */
import { InvalidArgument } from '../../errors/errors.ts'
import type { Links } from '../../links/links.ts'
import type { Member } from '../../mail/member.ts'
import { assertKnownOptions, throwIfAborted } from '../../options/validation.ts'
import { linkedController } from '../../util/abort-signals.ts'
import type { MemberFilter } from '../event-types.ts'

/** The members whose links are warmed up. Unless you pass `ready`, they must be ready. */
export interface WarmUpOptions extends MemberFilter {
  /**
   * The call resolves after this many milliseconds at the latest.
   * @default 2,000
   */
  timeout?: number | undefined
  /** Cancels the call, which then rejects with the signal's reason. */
  signal?: AbortSignal | undefined
}

const DEFAULT_TIMEOUT_MS = 2_000

/** Resolves early if this process begins to drain, to leave or to shut down. */
export async function warmUp(
  { links, ending }: { readonly links: Links; readonly ending: AbortSignal },
  options: WarmUpOptions,
  select: (filter: MemberFilter) => readonly Member[],
): Promise<void> {
  assertKnownOptions('warmUp', options, ['name', 'status', 'tags', 'ready', 'timeout', 'signal'])
  const { timeout = DEFAULT_TIMEOUT_MS, signal, ...filter } = options
  if (!(typeof timeout === 'number' && timeout > 0))
    throw new InvalidArgument('warmUp: timeout must be a number of milliseconds above 0')
  throwIfAborted('warmUp', signal)
  const members = select({ ready: true, ...filter }).filter(({ status }) => status === 'alive')
  const { controller, unlink } = linkedController(signal, ending)
  await Promise.all([links.warmUps.run(members, timeout, controller.signal), links.rehearse(timeout)])
  unlink()
  throwIfAborted('warmUp', signal)
}
