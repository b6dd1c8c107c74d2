import { testSample } from './sample.ts'

/** Each incident once, and each condition at least once. */
const ROWS = [
  'thrashing/nothing',
  'proxied/crash',
  'lossy/third-crashes',
  'calm/most-crash',
  'one-starved/host-lost',
  'busy/zone-lost',
  'quota/crash-in-deploy',
  'hiccups/zone-lost-in-deploy',
  'regions/zone-replaced',
  'lossy/scale-out',
  'satellite/scale-in',
  'starved/tags',
  'regions/crash-restart',
  'calm/short-split',
  'calm/long-split',
  'calm/sleep',
  'calm/freeze-all',
]

testSample(Object.fromEntries(ROWS.map((row) => [`membership/${row}`, 3])), {
  // Without these, a member that has slept learns late of a failure that the others have forgotten.
  methods: ['onCompared(name, difference) {', 'onRequest(row, from) {', 'onResumed(suspendedMs) {'],
  row: 'membership/calm/sleep',
  figure: 'seconds until right',
})
