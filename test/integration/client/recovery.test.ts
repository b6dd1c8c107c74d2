/** A client whose agent drops events for it, or restarts with other settings. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { type Client, type ClientOptions, connect } from 'folkmoot/client'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { SerfAgent, withoutSerf } from '../../support/processes/serf-agent.ts'
import { Relay } from './relay.ts'

async function clientOf(t: TestContext, address: string, options?: ClientOptions): Promise<Client> {
  const client = await connect(address, options)
  t.after(() => client.shutdown())
  return client
}

describe('a client', { concurrency: 2, skip: withoutSerf }, () => {
  test("repairs tags whose change Serf's agent has dropped", async (t) => {
    const config = join(folderOf(t), 'agent.json')
    writeFileSync(config, JSON.stringify({ user_event_size_limit: 9_000, tags: { role: 'primary' } }))
    const agent = await SerfAgent.run(t, { name: 'one', flags: [`-config-file=${config}`] })
    const relay = await Relay.to(t, agent.rpc)
    const [blocked, sender] = [await clientOf(t, relay.path), await clientOf(t, agent.rpc)]
    let received = 0
    blocked.on('user-event', () => received++)
    relay.block(true)
    // More than the socket buffers and the agent's queue hold.
    const [batches, batchSize, payload] = [18, 100, 'x'.repeat(8_000)]
    for (let i = 0; i < batches; i++)
      await Promise.all(Array.from({ length: batchSize }, () => sender.userEvent('e', payload)))
    const witness = await clientOf(t, agent.rpc)
    const updated = once(witness, 'member-update')
    await sender.setTags({ role: 'replica' })
    await updated
    relay.block(false)
    await eventually('the new tag', () => blocked.localMember().tags.role === 'replica')
    t.diagnostic(`${received} of ${batches * batchSize} events arrived`)
  })

  test('reports a token that the restarted agent rejects, and reconnects with the new one', async (t) => {
    const folder = folderOf(t)
    const [config, tokenFile] = [join(folder, 'agent.json'), join(folder, 'token')]
    writeFileSync(config, JSON.stringify({ rpc_auth: 'old' }))
    writeFileSync(tokenFile, 'old')
    const agent = await SerfAgent.run(t, { name: 'one', flags: [`-config-file=${config}`] })
    const log: string[] = []
    const keep = (line: string) => void log.push(line)
    const logger = { debug: keep, info: keep, warn: keep, error: keep }
    const client = await clientOf(t, agent.rpc, { tokenFile, logger })
    const impatient = await clientOf(t, agent.rpc, { token: 'old', timeout: 100, logger })
    await client.setTags({ role: 'web' })

    await agent.kill()
    writeFileSync(config, JSON.stringify({ rpc_auth: 'new' }))
    await SerfAgent.run(t, {
      name: 'one',
      ip: agent.ip,
      flags: [`-config-file=${config}`, `-rpc-addr=${agent.rpc}`],
    })
    const warnings = () => log.filter((line) => line.includes('Invalid authentication token'))
    await eventually('a warning of each client', () => warnings().length === 2)
    await assert.rejects(impatient.stats(), {
      code: 'ERR_AGENT_UNAVAILABLE',
      message: /authentication token/,
    })

    const reconnected = once(client, 'reconnected')
    writeFileSync(tokenFile, 'new')
    await reconnected
    assert.match(log.join('\n'), /reconnected to the agent/)
    assert.deepEqual(client.localMember().tags, {}, 'without a tags file the agent has lost its tags')
  })
})
