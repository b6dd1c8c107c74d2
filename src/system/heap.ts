import { getHeapStatistics } from 'node:v8'

/**
 * The memory for calls in flight, which consist of promises and closures. Unlike payloads, those count
 * toward V8's heap limit, which can be far below the memory of the machine.
 */
export function heapBytesForCalls(): number {
  return Math.floor(getHeapStatistics().heap_size_limit / 8)
}
