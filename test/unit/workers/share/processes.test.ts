/** The processes of a share: the tags of the member, and when it leaves. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { VERSION } from '../../../../src/util/version.ts'
import { ShareProcesses, type Tags } from '../../../../workers/share/processes.ts'
import { checkout } from '../../../support/checkout.ts'

function processesWith(...tags: Tags[]): ShareProcesses {
  const processes = new ShareProcesses()
  for (const [id, one] of tags.entries()) processes.add(id, one)
  return processes
}

test('joins different values of a tag, in the order of the processes', () => {
  const processes = processesWith(
    { role: 'web', http: '8080' },
    { role: 'web', http: '8081' },
    { role: 'web' },
  )
  assert.deepEqual(processes.tags(), { role: 'web', http: '8080,8081' })
  processes.remove(0)
  assert.deepEqual(processes.tags(), { role: 'web', http: '8081' })
  assert.deepEqual(processes.tags({ id: 9, tags: { http: '8082' } }), { role: 'web', http: '8081,8082' })
  processes.setTags(2, { role: 'db' })
  assert.deepEqual(processes.tags(), { role: 'web,db', http: '8081' })
})

test('a process that changes one of the tags of the member keeps its own values of the others', () => {
  const processes = processesWith(
    { role: 'web', http: '8080' },
    { role: 'web', http: '8081' },
    { role: 'web' },
  )
  const given = { ...processes.tags(), version: '2' }
  assert.deepEqual(given, { role: 'web', http: '8080,8081', version: '2' })
  assert.deepEqual(processes.ownTags(0, given), { role: 'web', http: '8080', version: '2' })
  assert.deepEqual(processes.ownTags(2, given), { role: 'web', version: '2' })
  assert.deepEqual(processes.ownTags(0, { http: '9090' }), { http: '9090' })
})

test('leaves out the tags of a process that drains, until all do', () => {
  const processes = processesWith({ http: '8080' }, { http: '8081' })
  processes.setTags(0, { http: '8080', draining: 'true' })
  assert.deepEqual(processes.tags(), { http: '8081' })
  processes.setTags(1, { http: '8081', draining: 'true' })
  assert.deepEqual(processes.tags(), { http: '8080,8081', draining: 'true' })
})

test('the version between processes is that of the package', () => {
  const { version } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'))
  assert.equal(VERSION, version)
})
