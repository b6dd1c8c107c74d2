/**
 * A module that runs first in every thread of a member (`--import`, with `--expose-gc`). On SIGUSR2
 * all threads collect their garbage and write down how much memory they still hold, so that it can
 * be compared over hours.
 */
import { getHeapCodeStatistics } from 'node:v8'
import { isMainThread, threadId } from 'node:worker_threads'
import { loadInThreads } from './in-threads.ts'
import { heldBytes } from './process-cost.ts'
import { writeHeld } from './thread-memory.ts'

const channel = new BroadcastChannel('folkmoot-stress-collect')
channel.unref()

const collectGarbage = () => globalThis.gc?.()

function collect(): void {
  const bytes = heldBytes(collectGarbage)
  const { code_and_metadata_size: machine, bytecode_and_metadata_size: byte } = getHeapCodeStatistics()
  writeHeld(threadId, { held: bytes, code: machine + byte })
}

channel.onmessage = collect

if (isMainThread) {
  loadInThreads(import.meta.url)
  process.on('SIGUSR2', () => {
    channel.postMessage('now')
    collect()
  })
}
