/** A thousand readers of the event stream, beside which a member still answers pings as before. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, get, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { dashboard } from 'folkmoot/dashboard'
import { eventually } from '../../support/eventually.ts'
import { startMember } from '../../support/members.ts'
import { IS_FULL_MATRIX } from '../../support/scale.ts'

const READERS = 1_000
const EVENTS = IS_FULL_MATRIX ? 100 : 20
/** The pinging member runs in the same process as the readers, and must not give up on an ack. */
const LONG_TIMEOUTS = { probeInterval: 6_000, probeTimeout: 5_000 }

test('a thousand readers get every event, while the member answers pings', async (t) => {
  const create = (nodeName: string) => startMember(t, { nodeName, threads: 'per-actor', ...LONG_TIMEOUTS })
  const [one, two] = await Promise.all([create('one'), create('two')])
  await two.join([`127.0.0.1:${one.localMember().port}`])
  const server = createServer(dashboard(one, { open: true })).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => {
    server.closeAllConnections()
    server.close()
  })

  /** Half of the pings were faster. */
  const median = async () => {
    const times: number[] = []
    for (let i = 0; i < 200; i++) times.push((await two.ping('one')).rtt)
    return times.sort((a, b) => a - b)[100]
  }
  const before = await median()

  const { port } = server.address() as AddressInfo
  let received = 0
  const open = () =>
    new Promise<IncomingMessage>((resolve, reject) => {
      get({ port, host: '127.0.0.1', path: '/v1/events', agent: false }, resolve).on('error', reject)
    })
  for (let i = 0; i < READERS; i++) {
    const stream = await open()
    let rest = ''
    stream.setEncoding('utf8').on('data', (text: string) => {
      const lines = (rest + text).split('\n')
      rest = lines.pop() ?? ''
      received += lines.filter((line) => line.includes('"user-event"')).length
    })
  }
  const pinging = median()
  for (let i = 0; i < EVENTS; i++) await one.userEvent('deploy', String(i))
  const during = await pinging
  await eventually('all events at all readers', () => received === READERS * EVENTS, { within: 60_000 })
  t.diagnostic(`median ping ${before.toFixed(2)} ms, with ${READERS} readers ${during.toFixed(2)} ms`)
  if (IS_FULL_MATRIX) assert.ok(during < before * 3 + 5, `${during} ms after ${before} ms`)
})
