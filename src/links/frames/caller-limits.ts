/** A worker's limits for one caller, which can keep jobs waiting although the handler is below its `concurrency`. */

/** The `number` of a `limited` frame. */
export const CALLER_LIMIT = {
  topicCalls: 1,
  allCalls: 2,
  topicBytes: 3,
  allBytes: 4,
  memory: 5,
  responses: 6,
} as const

/** Continues a sentence about the worker. */
export function explainLimit(limit: number): string {
  switch (limit) {
    case CALLER_LIMIT.topicCalls:
      return 'runs at most 1,024 calls of one caller on one topic. Add workers, or use several topics'
    case CALLER_LIMIT.allCalls:
      return 'runs at most 16,384 calls of one caller. Add workers'
    case CALLER_LIMIT.topicBytes:
      return 'limits the running payloads of one caller and topic to 32 MiB, and to an eighth of its messagingMemoryLimit. Add workers, or send smaller payloads'
    case CALLER_LIMIT.allBytes:
      return 'limits the running payloads of one caller to 64 MiB, and to a quarter of its messagingMemoryLimit. Add workers, or send smaller payloads'
    case CALLER_LIMIT.memory:
      return 'the payloads that it has received have used up their share of its messagingMemoryLimit. Add workers, or send smaller payloads'
    case CALLER_LIMIT.responses:
      return 'its earlier responses are still waiting to be sent. Check the network, and the event loop of the caller'
    default:
      return 'has reached a limit for one caller. Add workers'
  }
}
