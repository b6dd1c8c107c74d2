/**
 * The memory of queued frames. A buffer for each small frame is slow, but a frame in a shared buffer
 * keeps all of it alive while it waits: 64 KiB with Node's pool. So frames share small slabs, and only
 * while the queues of the process are short. At most about 4,000 waiting frames keep a slab each.
 */
import type { MemoryBudget } from '../memory-budget.ts'

const SLAB_BYTES = 4_096
const MAX_SHARING_FRAME_BYTES = SLAB_BYTES / 4
/** A little more than an awaiting publisher queues. */
const MAX_QUEUED_BYTES_FOR_SLABS = 1.25 * 2 ** 20

export type Allocate = (bytes: number) => Buffer

let slab = Buffer.alloc(0)
let usedBytes = 0

function fromSlab(bytes: number): Buffer {
  if (bytes > MAX_SHARING_FRAME_BYTES) return Buffer.allocUnsafeSlow(bytes)
  if (usedBytes + bytes > slab.length) {
    slab = Buffer.allocUnsafeSlow(SLAB_BYTES)
    usedBytes = 0
  }
  usedBytes += bytes
  return slab.subarray(usedBytes - bytes, usedBytes)
}

export function allocatorFor({ queued, responses }: MemoryBudget): Allocate {
  return queued.bytes + responses.bytes < MAX_QUEUED_BYTES_FOR_SLABS ? fromSlab : Buffer.allocUnsafeSlow
}
