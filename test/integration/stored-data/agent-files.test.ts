/**
 * Each of these folders has the files that an agent of that commit has left after a SIGTERM, and the configuration
 * with which it ran. It had joined two peers, of which `gone` has left. Never edit these files.
 */
import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { checkout } from '../../support/checkout.ts'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { Running } from '../../support/processes/serf-agent.ts'
import { folkmoot } from '../cli/in-process.ts'

const PRIMARY_KEY = Buffer.alloc(32, 1).toString('base64')
const OTHER_KEY = Buffer.alloc(16).toString('base64')
const RPC = ['-rpc-addr=127.77.0.1:7373', '-rpc-auth=token']
/** The last Lamport time of a user event in the snapshots. */
const EVENT_CLOCK = 3

for (const commit of ['4197819', 'd8adcf6b', '8fa0a4c4'])
  test(`an agent starts from the configuration, snapshot, tags and keyring of ${commit}`, {
    skip: process.platform !== 'linux' && 'only Linux has all loopback addresses',
  }, async (t) => {
    const folder = folderOf(t)
    cpSync(join(checkout, 'test/integration/stored-data', commit), folder, { recursive: true })
    // Neither knows the other, and each has only the primary key.
    const [peer, gone] = await Promise.all(
      ['피어', 'gone'].map((nodeName, i) =>
        tolerantMember(t, {
          nodeName,
          bind: `127.77.0.${i + 2}:7946`,
          label: 'fixture',
          encryptionKeys: [PRIMARY_KEY],
        }),
      ),
    )
    const eventTimes: number[] = []
    peer.on('user-event', ({ lamportTime }) => eventTimes.push(Number(lamportTime)))

    const agent = new Running('folkmoot', ['agent', '-config-file=agent.json'], { cwd: folder })
    t.after(() => agent.kill())
    await agent.prints('Log data will now stream in')
    await peer.waitFor({ status: 'alive' }, 2)

    assert.deepEqual({ ...peer.member('stored')?.tags }, { note: 'a "b"=c', role: 'db', 지역: '서울' })
    assert.deepEqual((await peer.keys.list()).keys, { [PRIMARY_KEY]: 2, [OTHER_KEY]: 1 })
    assert.equal(gone.members().length, 1)
    await folkmoot('event', ...RPC, 'deploy', 'x'.repeat(1_000))
    await eventually('the event', () => eventTimes.length > 0)
    assert.ok(eventTimes[0] > EVENT_CLOCK)
    assert.match((await folkmoot('query', ...RPC, '-timeout=5s', '-node=stored', 'ping')).stdout, /pong/)
  })
