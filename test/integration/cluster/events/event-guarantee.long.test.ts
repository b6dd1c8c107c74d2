/** User events of real processes, judged by `EventRule`: what depends on threads and the event loop. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JudgedProcesses } from '../../../support/judged-processes.ts'
import { freshIp } from '../../../support/networks/addresses.ts'

test('delivers the events that a process sends right after create() and right before shutdown()', async (t) => {
  const cluster = new JudgedProcesses(t)
  const founder = await cluster.start({ nodeName: 'founder', bind: `${freshIp()}:0`, announce: 'earlier' })
  const seeds = [founder.address]
  const second = await cluster.start({ nodeName: 'second', bind: `${freshIp()}:0`, seeds })
  await cluster.converge()
  await cluster.start({ nodeName: 'third', bind: `${freshIp()}:0`, seeds, announce: 'started' })
  await cluster.converge()
  for (const threads of ['one', 'per-actor', 'none'] as const) {
    const job = await cluster.start({ nodeName: `job-${threads}`, bind: `${freshIp()}:0`, threads })
    await job.call('runJob', founder.address, 3)
  }
  await cluster.judge()
  assert.equal(cluster.delivered(second, 'started'), 1)
  assert.equal(cluster.delivered(second, 'done'), 9)
})

test("delivers every event of a loop that awaits each call, with threads: 'none'", async (t) => {
  // More than the sender keeps for repair.
  const events = 12_000
  const cluster = new JudgedProcesses(t)
  const receiver = await cluster.start({ nodeName: 'receiver', bind: `${freshIp()}:0` })
  const sender = await cluster.start({
    nodeName: 'sender',
    bind: `${freshIp()}:0`,
    seeds: [receiver.address],
    threads: 'none',
  })
  await cluster.converge()
  await sender.call('send', 'flood', events)
  await cluster.judge()
  assert.equal(cluster.delivered(receiver, 'flood'), events)
})
