/** Members start, restart and meet while the program has filled libuv's thread pool. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, open, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Cluster } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { FakeDns } from '../../../support/fake-dns.ts'
import { plant } from '../../../support/faults/faults.ts'
import { folderOf } from '../../../support/local.ts'

const POOL = Number(process.env.UV_THREADPOOL_SIZE ?? 4)
const skip = process.platform === 'win32' && 'there are no named pipes that block open()'

/** Each open() of a pipe that nobody writes takes a thread of the pool, and costs no CPU. */
function fillPool(t: TestContext): { opened: () => number } {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-pipes-'))
  const pipes = Array.from({ length: POOL }, (_, i) => join(folder, String(i)))
  let opened = 0
  execFileSync('mkfifo', pipes)
  for (const pipe of pipes)
    open(pipe, 'r', () => {
      opened += 1
    })
  t.after(() => {
    for (const pipe of pipes) writeFileSync(pipe, '')
    rmSync(folder, { recursive: true })
  })
  return { opened: () => opened }
}

for (const kind of ['per-actor', 'one', 'shared'] as const) {
  test(`starts, restarts and meets others (threads: ${kind})`, { skip }, async (t) => {
    const dns = await FakeDns.start(t, { ips: { 'peer.example.org': ['127.0.0.1'] } })
    const pool = fillPool(t)
    const placementOf = (nodeName: string) =>
      kind === 'shared' ? { share: join(folderOf(t), nodeName) } : { threads: kind }
    const create = (nodeName: string) =>
      Cluster.create({ nodeName, bind: '127.0.0.1:0', dnsServers: [dns.address], ...placementOf(nodeName) })
    const name = `crashing-${kind}`
    const faults = plant(name)
    const [peer, crashing] = await Promise.all([create('peer'), create(name)])
    t.after(() => Promise.all([peer.shutdown(), crashing.shutdown()]))
    let restarted = 0
    crashing.on('restarted', () => {
      restarted += 1
    })
    faults.inject('gossip', 'throw')
    await eventually('the crashed member restarts', () => restarted === 1, { within: 60_000 })
    await crashing.join([`peer.example.org:${peer.localMember().port}`])
    assert.equal(crashing.members().length, 2)
    assert.equal(pool.opened(), 0, 'the pool was full all the time')
  })
}
