/** Runs programs/cycles.ts in its own process. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'

/**
 * Machine code counts as heap, and V8 compiles a function only after hundreds of calls. It would
 * hide what the members leave behind.
 */
const WITHOUT_COMPILER = ['--no-opt', '--no-sparkplug', '--no-maglev']

/** Returns the growth in MiB after the first tenth of the cycles. Rejects if the program fails. */
export async function cycles(
  threads: string,
  count: number,
  ending: 'leave' | 'shutdown',
): Promise<{ heapGrowth: number }> {
  const script = join(import.meta.dirname, 'programs', 'cycles.js')
  const args = ['--expose-gc', ...WITHOUT_COMPILER, script, threads, String(count), ending]
  const { stdout } = await promisify(execFile)(process.execPath, args)
  return JSON.parse(stdout)
}
