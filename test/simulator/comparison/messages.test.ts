import { PROGRAMS } from '../../tools/comparison/simulated/message-programs.ts'
import { testSample } from './sample.ts'

const histories = Object.keys(PROGRAMS).flatMap((program) => [
  [`messages/${program}/pause`, 2],
  [`messages/${program}/restart`, 1],
  [`messages/${program}/pause-drain`, 1],
  [`messages/${program}/consumer-drain`, 1],
])

testSample(Object.fromEntries(histories), {
  // Without this, a drain does not wait for its queues.
  methods: ['async finishSending(isBusy = () => false) {'],
  row: 'messages/pipeline/pause-drain',
  figure: 'lost messages',
})
