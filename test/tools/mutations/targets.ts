/** The source files whose conditions are removed, and those from which random mutants are drawn. */
import type { Target } from './mutate.ts'
import type { Area } from './sample.ts'
import { ACTORS, LIFECYCLE, STORES } from './targets/actors-and-stores.ts'
import * as client from './targets/client.ts'
import * as events from './targets/events.ts'
import * as failures from './targets/failures.ts'
import { MESSAGING } from './targets/messaging.ts'
import * as share from './targets/share.ts'

const SUBJECTS = [failures, events, share, client]

export const TARGETS: readonly Target[] = SUBJECTS.flatMap(({ TARGETS }) => TARGETS)

/** Each sample is drawn from all mutants of its areas. */
export const SAMPLES: Readonly<Record<string, readonly Area[]>> = {
  messaging: [MESSAGING],
  'actors-and-stores': [ACTORS, STORES],
  'stores-and-lifecycle': [STORES, LIFECYCLE],
}
