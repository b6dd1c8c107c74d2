/** A member under `ulimit -v`, which is also systemd's `LimitAS`. V8 ends a process that exceeds it. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { modulePath } from '../support/checkout.ts'

const skip = process.platform !== 'linux' && 'needs /proc'
const ROOM_KIB = 768 * 1024
/** Each further arena of glibc would reserve 64 MiB, and their number depends on the cores. */
const env = { ...process.env, MALLOC_ARENA_MAX: '1' }

async function run(file: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(file, args, { env })).stdout
}

test('starts its threads and those of two handlers in 768 MiB more than Node.js alone', {
  skip,
}, async () => {
  const status = await run(process.execPath, '-p', "fs.readFileSync('/proc/self/status', 'utf8')")
  const limitKib = Number(/VmSize:\s+(\d+)/.exec(status)?.[1]) + ROOM_KIB
  const script = `ulimit -c 0 && ulimit -v ${limitKib} && exec "$@"`
  const program = [process.execPath, modulePath('test/threads/limited-program.ts'), 'one', 'two']
  assert.equal(await run('sh', '-c', script, 'sh', ...program), 'one\ntwo\n')
})
