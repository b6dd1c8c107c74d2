import { MISSING_COMMITS } from '../harness/released.ts'
import { IS_CI } from './scale.ts'

export { LINKED_RELEASES, RELEASES, type Release, releasedFolder } from '../harness/released.ts'

/** For the option `skip` of a test. A shallow clone has no history to build from, which fails in CI. */
export const withoutReleased: string | false =
  MISSING_COMMITS.length > 0 &&
  !IS_CI &&
  `not in this clone: ${MISSING_COMMITS.join()}. The tests of clusters with several versions were SKIPPED`
