import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { modulePath } from '../../support/checkout.ts'

const skip = process.platform === 'win32' && 'Windows has no /usr/sbin'

test("appends the system's directories to the PATH of an ordinary user", { skip }, () => {
  const args = [
    '--import',
    modulePath('test/support/system-path.ts'),
    '--eval',
    'console.log(process.env.PATH)',
  ]
  const output = execFileSync(process.execPath, args, { env: { PATH: '/usr/bin:/bin' }, encoding: 'utf8' })
  assert.equal(output, '/usr/bin:/bin:/usr/local/sbin:/usr/sbin:/sbin\n')
})
