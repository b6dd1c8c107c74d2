import type { Target } from '../mutate.ts'
import type { UnitBug } from '../targets.ts'

const HOST_STATE = ['test/unit/share/host-state.test.ts', 'test/unit/share/hand-over.test.ts']
const NARROWS = 'narrows the type'

export const TARGETS: readonly Target[] = [
  { source: 'workers/share/host.ts', tests: ['test/unit/share/host.test.ts'] },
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
    },
  },
  { source: 'workers/share/admission.ts', tests: HOST_STATE },
  { source: 'workers/share/member-tags.ts', tests: HOST_STATE },
  { source: 'workers/share/succession.ts', tests: HOST_STATE },
  { source: 'workers/share/election.ts', tests: ['test/unit/share/election.test.ts'] },
  { source: 'workers/share/call-queue.ts', tests: ['test/unit/share/call-queue.test.ts'] },
]

export const BUGS: readonly UnitBug[] = [
  {
    name: 'the label of a process that attaches is not compared',
    source: 'workers/share/admission.ts',
    changes: [["['nodeName', 'label']", "['nodeName']"]],
    test: 'test/unit/share/host-state.test.ts',
  },
  {
    name: 'refused tags are not taken back',
    source: 'workers/share/member-tags.ts',
    changes: [['processes.setTags(id, tags)', 'processes.setTags(id, own)']],
    test: 'test/unit/share/host-state.test.ts',
  },
  {
    name: 'a frame that is split stalls',
    source: 'workers/share/frames.ts',
    changes: [['this.#length = bytes.length', 'this.#length = 0']],
    test: 'test/unit/share/frames.test.ts',
  },
]
