/** A mistake in the settings looks like an outage, and must not go unnoticed. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { consul, consulPool } from 'folkmoot/consul'
import { eventually } from '../../../support/eventually.ts'
import { startMember } from '../../../support/members.ts'
import { warningWith } from '../../../support/process-warnings.ts'
import { ConsulAgent } from '../../../support/servers/consul-server.ts'
import { keptLog, standIn } from '../../../support/servers/fake-store.ts'
import { without } from '../../../support/servers/programs.ts'

const ignore = () => undefined

describe('Consul', { skip: without('consul'), concurrency: true }, () => {
  test('a node that has not joined, and https to a plain port, cause process warnings', async (t) => {
    const { url } = await ConsulAgent.start(t)
    const pool = consulPool({ datacenter: 'dc1', nodeName: 'lonely' })
    const node = consul(await startMember(t, { ...pool, bind: '127.0.0.1:0', threads: undefined }), { url })
    node.registered().catch(ignore)
    // Its reads succeed, but it gets no session.
    node.lead('job', ignore).catch(ignore)
    const secure = url.replace('http', 'https')
    consul(await startMember(t), { url: secure })
      .lead('job', ignore)
      .catch(ignore)
    await Promise.all([warningWith('lonely', 'not joined'), warningWith('Missing node'), warningWith(secure)])
  })

  test('a refused registration that nothing awaits causes a process warning', async (t) => {
    const url = await standIn(t, () => ({ status: 403, body: 'Permission denied', index: 0 }))
    const pool = consulPool({ datacenter: 'dc1', nodeName: 'powerless' })
    consul(await startMember(t, { ...pool, bind: '127.0.0.1:0', threads: undefined }), { url })
    await warningWith('Permission denied')
  })

  test("the logger gets a server's text escaped", async (t) => {
    const { lines, logger } = keptLog()
    const url = await standIn(t, () => ({ status: 503, body: 'red\x1b[31m\u202e', index: 0 }))
    consul(await startMember(t), { url, logger })
      .lead('job', ignore)
      .catch(ignore)
    assert.match(await eventually('a line', () => lines.at(0)), /red\\x1b\[31m\\u202e/)
  })
})
