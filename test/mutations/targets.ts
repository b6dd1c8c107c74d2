/** The source files whose conditions are removed, by subject. */
import type { Target } from './mutate.ts'
import * as client from './targets/client.ts'
import * as events from './targets/events.ts'
import * as failures from './targets/failures.ts'
import * as share from './targets/share.ts'

const SUBJECTS = [failures, events, share, client]

export const TARGETS: readonly Target[] = SUBJECTS.flatMap(({ TARGETS }) => TARGETS)
