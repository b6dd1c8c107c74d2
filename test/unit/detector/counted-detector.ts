/**
 * A thread with a detector that counts by kind what its event loop is asked for.
 * `detector.slow-calls.test.ts` starts it.
 */

import { createHook } from 'node:async_hooks'
import { lookup } from 'node:dns'
import { stat } from 'node:fs'
import { parentPort } from 'node:worker_threads'
import { validateOptions } from '../../../src/options/options.ts'
import { ByteBuffer } from '../../../src/util/byte-buffer.ts'
import { DetectorRuntime } from '../../../workers/runtime/detector-runtime.ts'
import { addPeerUpdate } from '../../support/actors/peer-update.ts'
import { statsIn } from '../../support/stats.ts'
import { utf8 } from '../../support/text.ts'

const kinds: Record<string, number> = {}

const settings = validateOptions(
  {
    nodeName: 'counted',
    bind: '127.0.0.1:0',
    probeInterval: 200,
    probeTimeout: 100,
    hostStall: { after: 0 },
  },
  'counted',
)
const body = new DetectorRuntime(
  settings,
  { send: () => undefined, backlog: () => 0 },
  {
    log: () => undefined,
    mailboxes: () => ({}),
    heartbeats: () => 0,
    sendToFacade: () => undefined,
    crashed: (error) => {
      throw error
    },
  },
)

/** The port that is tried first. */
const port = 20_000 + (process.pid % 20_000)
let bound = await body.listen('127.0.0.1', port)
for (let next = port + 1; !bound.ok; next++) bound = await body.listen('127.0.0.1', next)

// From here on everything is counted.
createHook({
  init: (_id, kind) => {
    kinds[kind] = (kinds[kind] ?? 0) + 1
  },
}).enable()

body.receive({
  type: 'begin',
  self: { name: 'counted', ip: '127.0.0.1', port: bound.port, bindPort: bound.port },
})
const pack = new ByteBuffer()
for (const row of [1, 2, 3]) {
  addPeerUpdate(pack, {
    row,
    instance: 1,
    incarnation: 1,
    port: 9,
    state: 'alive',
    protocolMax: 5,
    address: Uint8Array.of(127, 0, 0, 1),
    name: utf8(`silent-${row}`),
  })
}
body.receive({ type: 'peers', bytes: pack.take(), expected: 0 })

parentPort?.on('message', async (order: 'count' | 'sin') => {
  if (order === 'sin') {
    await new Promise<void>((resolve) => lookup('localhost', () => resolve()))
    await new Promise<void>((resolve) => stat('.', () => resolve()))
  }
  const outcome = await body.command({ type: 'metrics' })
  parentPort?.postMessage({ kinds, stats: outcome.ok ? statsIn(outcome.value) : {} })
})
parentPort?.postMessage({ port: bound.port })
