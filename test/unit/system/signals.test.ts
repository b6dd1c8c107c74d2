/** The listeners that `handleSignals()` adds to the process. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { handleSignals } from '../../../src/system/signals.ts'

const cluster = { drain: () => assert.fail(), leave: async () => undefined, shutdown: async () => undefined }

for (const ending of ['removal', 'shutdown'])
  test(`leaves only the listeners of the application after its ${ending}`, async (t) => {
    const listener = () => undefined
    process.on('SIGTERM', listener)
    t.after(() => process.off('SIGTERM', listener))
    const before = process.listeners('SIGTERM')
    const handlers = handleSignals(cluster, { signals: ['SIGTERM'], drain: false })
    assert.notDeepEqual(process.listeners('SIGTERM'), before)
    if (ending === 'removal') handlers()
    else await handlers.close()
    assert.deepEqual(process.listeners('SIGTERM'), before)
  })
