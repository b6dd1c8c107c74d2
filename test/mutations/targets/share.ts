import type { Target } from '../mutate.ts'
import type { UnitBug } from '../targets.ts'

export const TARGETS: readonly Target[] = [{ source: 'workers/share/host.ts', tests: ['test/unit/share/'] }]

export const BUGS: readonly UnitBug[] = []
