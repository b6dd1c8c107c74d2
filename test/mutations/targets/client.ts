import type { Target } from '../mutate.ts'
import type { UnitBug } from '../targets.ts'

const tests = ['test/unit/client/']

export const TARGETS: readonly Target[] = [
  { source: 'src/client/address.ts', tests },
  { source: 'src/client/agent-control.ts', tests },
  { source: 'src/client/agent-session.ts', tests },
  { source: 'src/client/calls.ts', tests },
  { source: 'src/client/connections.ts', tests },
  { source: 'src/client/event-reader.ts', tests },
  { source: 'src/client/feed.ts', tests },
  { source: 'src/client/keys.ts', tests },
  { source: 'src/client/link.ts', tests },
  { source: 'src/client/member.ts', tests },
  { source: 'src/client/members.ts', tests },
  { source: 'src/client/query-reports.ts', tests },
]

export const BUGS: readonly UnitBug[] = [
  {
    name: 'members vanish when the agent restarts',
    source: 'src/client/feed.ts',
    changes: [["replace(followed.members, 'stay')", "replace(followed.members, 'go')"]],
    test: 'test/unit/client/feed.test.ts',
  },
]
