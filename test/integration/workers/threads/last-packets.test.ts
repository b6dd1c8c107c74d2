/** A member whose thread is behind, as on a busy host, still sends its last packets. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import timers from 'node:timers'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, LOAD_TOLERANT } from '../../../support/local.ts'

/** Longer than a flush lingers, so that mail between the actors still waits at the shutdown. */
const LATE_MS = 350
let isBehind = false

// The library captures the timers when it loads.
const { setImmediate, clearImmediate } = timers
const late = new WeakMap<object, NodeJS.Timeout>()
Object.assign(timers, {
  setImmediate(task: () => void): NodeJS.Immediate {
    if (!isBehind) return setImmediate(task)
    const immediate = setImmediate(() => undefined)
    late.set(immediate, setTimeout(task, LATE_MS))
    return immediate
  },
  clearImmediate(immediate: NodeJS.Immediate | undefined): void {
    if (immediate !== undefined) clearTimeout(late.get(immediate))
    clearImmediate(immediate)
  },
})
const { Cluster } = await import('folkmoot')

test('sends an accepted event at the shutdown, even if it is still queued between the actors', async (t) => {
  const options = { ...LOAD_TOLERANT, bind: '127.0.0.1:0', pushPullInterval: 0 }
  const peer = await Cluster.create({ ...options, nodeName: 'peer', threads: 'one' })
  t.after(() => peer.shutdown())
  const received: string[] = []
  peer.on('user-event', ({ name }) => received.push(name))
  const names = ['job-1', 'job-2', 'job-3']
  for (const nodeName of names) {
    const job = await Cluster.create({ ...options, nodeName, threads: 'none' })
    t.after(() => job.shutdown())
    await job.join([addressOf(peer)])
    isBehind = true
    await job.userEvent(nodeName)
    await job.shutdown()
    isBehind = false
    await eventually(`the event of ${nodeName}`, () => received.includes(nodeName))
  }
  assert.deepEqual(received, names)
})
