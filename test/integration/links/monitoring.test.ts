/** Links in the dashboard's HTTP interface and in `folkmoot doctor`. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { test } from 'node:test'
import { dashboard } from 'folkmoot/dashboard'
import { type SimulatedProcess, simulate } from 'folkmoot/simulator'
import { diagnose } from '../../../src/agent/commands/doctor.ts'
import type { LinkRecord } from '../../../src/dashboard/records.ts'
import { eventually } from '../../support/eventually.ts'
import { localPair, PATIENT } from './members.ts'

test('lists the links of the serving process, and those to one member', async (t) => {
  const [one, two] = await localPair(t)
  const handler = dashboard(one, { token: 'secret' })
  const server = createServer((request, response) => handler(request, response))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  const url = `http://127.0.0.1:${Object(server.address()).port}/v1`
  const linksAt = async (path: string): Promise<LinkRecord[]> => {
    const response = await fetch(`${url}/${path}`, { headers: { authorization: 'Bearer secret' } })
    return JSON.parse(await response.text()).links
  }
  assert.equal((await fetch(`${url}/links`)).status, 401)
  assert.deepEqual(await linksAt('links'), [])

  two.subscribe('sink', () => undefined)
  await one.request('two', 'sink', Buffer.alloc(10_000), PATIENT)
  const [{ sentBytes, receivedBytes, ...link }, ...others] = await linksAt('links')
  const expected = {
    member: 'two',
    direction: 'outbound',
    state: 'open',
    path: 'relayed',
    encrypted: false,
    topics: 1,
  }
  assert.deepEqual([link, others], [{ ...expected, queuedBytes: 0, pending: 0, error: null }, []])
  assert.ok(sentBytes > 10_000 && receivedBytes > 0)
  await eventually(
    'the member is listed with its link',
    async () => (await linksAt('members/two'))?.length === 1,
  )
  assert.deepEqual(await linksAt('members/one'), [])
})

test('doctor reports healthy links, a backlog, and a link that cannot be opened', async (t) => {
  const sim = await simulate({ nodes: 3, program: (cluster) => cluster.subscribe('news', () => undefined) })
  t.after(() => sim.end())
  const [sender, blocked, walled] = sim.nodes
  const findings = async ({ cluster }: SimulatedProcess) => {
    const all = await sim.settled(diagnose(cluster, Date.now))
    const ofLinks = all.filter(({ about, text }) => about === 'links' || /link|queued/.test(text))
    return ofLinks.map(({ level, about, text }) => `${level} ${about}: ${text}`).sort()
  }
  assert.deepEqual(await findings(sender), [])
  await sim.settled(sender.cluster.request(blocked.name, 'news'))
  await sim.advance('1s')
  const direct = sender.cluster.links()[0].path === 'direct' ? 1 : 0
  assert.deepEqual(await findings(sender), [
    `ok links: 1 outbound and 0 inbound, ${direct} on a direct connection, none with a backlog`,
  ])

  blocked.block()
  sim.reject({ from: sender, to: walled })
  await sim.settled(sender.cluster.publish('news', Buffer.alloc(4 * 2 ** 20)))
  const [problem, warning, ...others] = await findings(sender)
  assert.match(problem, new RegExp(`^problem ${walled.name}: its link cannot be opened: .*refused`))
  assert.match(warning, new RegExp(`^warning ${blocked.name}: \\d MiB are queued for it`))
  assert.deepEqual(others, [])
})
