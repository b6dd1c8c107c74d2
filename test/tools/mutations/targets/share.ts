import type { Target } from '../mutate.ts'

const HOST_STATE = [
  'test/unit/workers/share/host-state.test.ts',
  'test/unit/workers/share/host-state.hand-over.test.ts',
]
const NARROWS = 'narrows the type'

export const TARGETS: readonly Target[] = [
  { source: 'workers/share/host.ts', tests: ['test/unit/workers/share/host.test.ts'] },
  {
    source: 'workers/share/host-state.ts',
    tests: HOST_STATE,
    accepted: {
      "receive: command.type === 'query' -> true": NARROWS,
      "receive: command.type === 'next-pings' -> true": NARROWS,
      "#relay: mail.type === 'link-share' -> false": NARROWS,
      "#relay: mail.type === 'link-close' -> false": NARROWS,
      '#admit: hello.linkId !== undefined -> true': NARROWS,
      "#renumbered: 'ticket' in command -> true": NARROWS,
      'onWrite: link === undefined -> false': NARROWS,
    },
  },
  { source: 'workers/share/admission.ts', tests: HOST_STATE },
  { source: 'workers/share/member-tags.ts', tests: HOST_STATE },
  { source: 'workers/share/succession.ts', tests: HOST_STATE },
  { source: 'workers/share/election.ts', tests: ['test/unit/workers/share/election.test.ts'] },
  { source: 'workers/share/call-queue.ts', tests: ['test/unit/workers/share/call-queue.test.ts'] },
]
