/**
 * Frees large buffers without waiting for the garbage collector. With a small heap, V8 runs a full
 * collection for about every 12 MB of dead buffers, which costs more than sending them.
 */
import { MessageChannel, type MessagePort } from 'node:worker_threads'

/** Without `transfer()`, freeing a smaller buffer costs more than it saves. */
const MIN_FREED_BYTES = ('transfer' in ArrayBuffer.prototype ? 2 : 16) * 1024

/** A message to a closed port is dropped, together with the buffers that it transfers. */
let closedPort: MessagePort | undefined

/** Detaches the large views that cover a whole buffer. Others may share theirs, and are left alone. */
export function free(views: readonly Uint8Array[]): void {
  for (const view of views) {
    if (view.length < MIN_FREED_BYTES) continue
    const { buffer } = view
    if (view.length !== buffer.byteLength || !(buffer instanceof ArrayBuffer)) continue
    try {
      // Node.js 20 has no `transfer()`.
      if ('transfer' in buffer && typeof buffer.transfer === 'function') buffer.transfer(0)
      else portToNowhere().postMessage(null, [buffer])
    } catch {
      // The runtime does not let go of this buffer, so the garbage collector frees it.
    }
  }
}

function portToNowhere(): MessagePort {
  if (closedPort === undefined) {
    closedPort = new MessageChannel().port1
    closedPort.close()
  }
  return closedPort
}
