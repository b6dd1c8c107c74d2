/** The rows of `docs/internals/mechanisms.md`, in its order. */
import type { Mechanism } from './mechanism.ts'
import { EVENTS } from './rows/events.ts'
import { FAILURES } from './rows/failures.ts'
import { LINKS } from './rows/links.ts'
import { NEWS } from './rows/news.ts'
import { OVERLOAD } from './rows/overload.ts'
import { PROCESSES } from './rows/processes.ts'
import { STRESS } from './rows/stress.ts'

export const MECHANISMS: readonly Mechanism[] = [
  ...FAILURES,
  ...NEWS,
  ...PROCESSES,
  ...EVENTS,
  ...STRESS,
  ...OVERLOAD,
  ...LINKS,
]
