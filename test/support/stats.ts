import { answerTo } from '../../src/cluster/actor-client.ts'
import { flatten } from '../../src/util/counters.ts'

/** Counters and gauges by name, from the reply of an actor to the command `metrics`. */
export function statsIn(value: unknown): Record<string, number> {
  return value ? flatten(answerTo('metrics', { ok: true, value, after: 0 })) : {}
}
