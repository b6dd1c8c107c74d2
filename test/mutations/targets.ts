/** The source files whose conditions are removed, and the bugs that are planted, by subject. */
import type { Target } from './mutate.ts'
import type { Bug } from './replacement.ts'
import * as client from './targets/client.ts'
import * as events from './targets/events.ts'
import * as failures from './targets/failures.ts'
import * as messaging from './targets/messaging.ts'
import * as share from './targets/share.ts'

export interface UnitBug extends Bug {
  name: string
  /** The file with a test that fails with the bug. */
  test: string
}

const SUBJECTS = [failures, events, share, client]

export const TARGETS: readonly Target[] = SUBJECTS.flatMap(({ TARGETS }) => TARGETS)
export const BUGS: readonly UnitBug[] = [...SUBJECTS, messaging].flatMap(({ BUGS }) => BUGS)
