/**
 * `npm test` as on a Mac: loopback has only 127.0.0.1 (`ifconfig lo0`), the user has no privileges,
 * and the temporary directory is a symbolic link with a long path (`/var/folders/…/T`).
 */
import assert from 'node:assert/strict'
import { mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { run } from '../../package/installations.ts'
import { modulePath } from '../../support/checkout.ts'
import { folderOf } from '../../support/local.ts'
import { withoutNamespaces } from '../../support/networks/virtual-network.ts'
import { inNamespace, NetworkNamespace } from '../../support/processes/namespaces.ts'

const MACOS_TMPDIR_BYTES = 48
const TIMEOUT_MS = 1_800_000
/** The quick tests of real sockets, files and processes. */
const SELECTION = ['--stage', 'quick', 'smoke/', 'unit/workers/']

test('the quick tests pass with only 127.0.0.1 and without privileges', {
  skip: withoutNamespaces,
}, async (t) => {
  const machine = new NetworkNamespace(t)
  machine.configure('addr del 127.0.0.1/8 dev lo; addr add 127.0.0.1/32 dev lo')
  const directory = folderOf(t)
  const TMPDIR = join(directory, 'T').padEnd(MACOS_TMPDIR_BYTES, 'T')
  mkdirSync(join(directory, 'private'))
  symlinkSync(join(directory, 'private'), TMPDIR)

  const unprivileged = ['setpriv', '--bounding-set=-all', '--inh-caps=-all']
  const [program, ...args] = [...inNamespace(machine.namespace), ...unprivileged, process.execPath]
  const env = { TMPDIR, CI: '', FULL_MATRIX: '' }
  const output = await run(program, [...args, modulePath('test/tools/runner/run.ts'), ...SELECTION], {
    env,
    timeout: TIMEOUT_MS,
  })
  assert.match(output, /^[1-9]\d* passed, 0 failed/m)
  for (const line of output.match(/^(Skipped: |\d+ passed).*/gm) ?? []) t.diagnostic(line)
})
