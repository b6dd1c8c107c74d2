/** A member under `ulimit -v`, which is also systemd's `LimitAS`. V8 ends a process that exceeds it. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { modulePath } from '../../../support/checkout.ts'

const skip = process.platform !== 'linux' && 'needs /proc'
const ROOM_KIB = 640 * 1024
/** Prints the status of a process with five empty threads. Node.js 26 reserves 290 MiB more for each than 24. */
const EMPTY_THREADS = `
  const options = { eval: true, resourceLimits: { codeRangeSizeMb: 8 } }
  const threads = Array.from({ length: 5 }, () => new worker_threads.Worker('setInterval(() => {}, 1000)', options))
  Promise.all(threads.map((thread) => events.once(thread, 'online'))).then(() => {
    fs.writeSync(1, fs.readFileSync('/proc/self/status'))
    process.exit()
  })`
/** Each further arena of glibc would reserve 64 MiB, and their number depends on the cores. */
const env = { ...process.env, MALLOC_ARENA_MAX: '1' }

async function run(file: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(file, args, { env })).stdout
}

test('starts its threads and those of two handlers in 640 MiB more than five empty threads', {
  skip,
}, async () => {
  const status = await run(process.execPath, '-e', EMPTY_THREADS)
  const limitKib = Number(/VmSize:\s+(\d+)/.exec(status)?.[1]) + ROOM_KIB
  const script = `ulimit -c 0 && ulimit -v ${limitKib} && exec "$@"`
  const program = [
    process.execPath,
    modulePath('test/integration/workers/threads/limited-program.ts'),
    'one',
    'two',
  ]
  assert.equal(await run('sh', '-c', script, 'sh', ...program), 'one\ntwo\n')
})
