import { PROGRAMS } from '../../tools/comparison/simulated/message-programs.ts'
import { testSample } from './sample.ts'

const histories = Object.keys(PROGRAMS).flatMap((program) => [
  [`messages/${program}/pause`, 2],
  [`messages/${program}/restart`, 1],
  [`messages/${program}/pause-drain`, 1],
  [`messages/${program}/consumer-drain`, 1],
])

/** In its sixth history, the deadline cuts off the consumer. */
const CUT_OFF_ROW = 'messages/pipeline/consumer-drain'

testSample(
  { ...Object.fromEntries(histories), [CUT_OFF_ROW]: 6 },
  {
    // Without this, a drain does not wait for its queues.
    methods: ['async finishSending(isBusy = () => false) {'],
    row: 'messages/pipeline/pause-drain',
    figure: 'unfinished drains',
  },
  {
    methods: ['function resultOf(hasFailed, isLate, mayLackMessages) {'],
    result: '"done"',
    row: CUT_OFF_ROW,
    figure: 'lost although the drain was done',
  },
)
