/** All processes of a share drain at once, as at `pm2 stop`, so links close while the relay still writes to them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { folderOf, LOAD_TOLERANT } from '../../../support/local.ts'
import { MessagingProcess } from '../../../support/processes/messaging-process.ts'

/** With fewer, the relay often reads each goodbye before it writes again. */
const PROCESSES = 12

test('all processes of a share drain at once, and none reports a loss', async (t) => {
  const options = { ...LOAD_TOLERANT, nodeName: 'web', share: folderOf(t, 'share-') }
  const all = Array.from({ length: PROCESSES }, () => new MessagingProcess())
  t.after(() => Promise.all(all.map((one) => one.kill())))
  for (const one of all) await one.start(options)
  await Promise.all(all.map(({ call }) => call('publish', 'flood', '소식')))
  const counts = () => Promise.all(all.map(({ call }) => call('counts')))
  await eventually('each process has heard from all', async () =>
    (await counts()).every(({ received }) => received === PROCESSES),
  )

  // It rejects unless the result is `done`.
  await Promise.all(all.map(({ call }) => call('drain')))
  for (const { lost } of await counts()) assert.equal(lost, 0)
})
