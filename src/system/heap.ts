import { getHeapStatistics } from 'node:v8'

export function heapLimitBytes(): number {
  return getHeapStatistics().heap_size_limit
}

/**
 * The memory for calls in flight, which consist of promises and closures. Unlike payloads, those count
 * toward V8's heap limit, which can be far below the memory of the machine.
 */
export function heapBytesForCalls(): number {
  return Math.floor(heapLimitBytes() / 8)
}
