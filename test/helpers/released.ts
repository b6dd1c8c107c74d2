import { MISSING_COMMITS, type Release } from '../harness/released.ts'
import { IS_CI, IS_RELEASE } from './scale.ts'

export {
  PREVIOUS_RELEASE,
  RELEASES,
  type Release,
  releasedFolder,
  releasedLibrary,
} from '../harness/released.ts'

/** The releases with requests and published messages. Only the release run covers the oldest. */
export const LINKED_RELEASES: readonly Release[] = IS_RELEASE
  ? ['0.4.0', '0.5.0', '0.6.0']
  : ['0.5.0', '0.6.0']

/** For the option `skip` of a test. A shallow clone has no history to build from, which fails in CI. */
export const withoutReleased: string | false =
  MISSING_COMMITS.length > 0 &&
  !IS_CI &&
  `not in this clone: ${MISSING_COMMITS.join()}. The tests of clusters with several versions were SKIPPED`
