/**
 * Node stops every thread for a diagnostic report, and looks up the names of its peers meanwhile.
 * Many packages ask for one while they load, to find out the C library.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startMember } from '../../../support/members.ts'

interface Report {
  header: { networkInterfaces?: unknown }
  workers: Report[]
}

for (const [threads, count] of [
  ['per-actor', 3],
  ['one', 1],
] as const) {
  test(`leaves the network out of the reports of threads with threads: '${threads}'`, async (t) => {
    await startMember(t, { nodeName: 'reported', threads })
    const text = JSON.stringify(process.report.getReport())
    const { workers }: Report = JSON.parse(text)
    assert.equal(workers.length, count)
    for (const { header } of workers) assert.equal(header.networkInterfaces, undefined)
  })
}
