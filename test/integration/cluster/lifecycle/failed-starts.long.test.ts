/** A start that fails changes no stored file. */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, folderOf, LOAD_TOLERANT } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { Running, SerfAgent } from '../../../support/processes/serf-agent.ts'
import { hostAmong, SharingProcess, shareFolder } from '../../../support/processes/sharing-process.ts'

const [FIRST, ROTATED, WRONG] = [1, 2, 3].map((byte) => Buffer.alloc(32, byte).toString('base64'))

function contentsOf(folder: string): Record<string, string> {
  return Object.fromEntries(
    readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), 'utf8')]),
  )
}

/** A running peer, and the options of a member that keeps all its files in an empty folder. */
async function besidePeer(t: TestContext) {
  const folder = folderOf(t)
  const tags = { team: 'red' }
  const peer = await tolerantMember(t, {
    nodeName: 'peer',
    encryptionKeys: [FIRST],
    tags,
  })
  const options = {
    ...LOAD_TOLERANT,
    nodeName: 'web',
    bind: '127.0.0.1:0',
    seeds: [addressOf(peer)],
    encryptionKeys: [FIRST],
    tags: { ...tags, version: '1' },
    keyringFile: join(folder, 'keyring.json'),
    tagsFile: join(folder, 'tags.json'),
    snapshotPath: join(folder, 'snapshot'),
  } satisfies ClusterOptions
  return { folder, peer, options }
}

test('no kind of failure changes a file, and the rollback joins with the rotated key and its tags', async (t) => {
  const { folder, peer, options } = await besidePeer(t)
  const before = await SharingProcess.start(t, options)
  await peer.keys.rotate(ROTATED, { grace: 0 })
  await before.call('setTags', { team: 'red', version: 'patched' })
  await before.end()
  const stored = contentsOf(folder)

  const web = await SharingProcess.fork(t)
  const changed = { ...options, tags: { team: 'red', version: '2' }, encryptionKeys: [ROTATED, WRONG] }
  const failures: [string, ClusterOptions, string][] = [
    ['a wrong secret', { encryptionKeys: [WRONG] }, 'ERR_JOIN_REFUSED'],
    ['a taken name', { nodeName: 'peer' }, 'ERR_JOIN_REFUSED'],
    [
      'a rule against the peer',
      { tags: { team: 'blue' }, admit: { tags: { team: ['blue'] } } },
      'ERR_JOIN_REFUSED',
    ],
    ['a taken port', { bind: addressOf(peer) }, 'ERR_BIND_FAILED'],
  ]
  for (const [what, mistake, code] of failures) {
    await assert.rejects(web.call('start', { ...changed, ...mistake }), { code }, what)
    assert.deepEqual(contentsOf(folder), stored, what)
  }

  await web.call('start', options)
  assert.equal(await web.call('connection'), 'joined')
  assert.deepEqual({ ...(await web.call('tags', 'web')) }, { team: 'red', version: 'patched' })
})

test('a first start creates the files only if it succeeds', async (t) => {
  const { folder, options } = await besidePeer(t)
  const web = await SharingProcess.fork(t)
  await assert.rejects(web.call('start', { ...options, encryptionKeys: [WRONG] }), {
    code: 'ERR_JOIN_REFUSED',
  })
  assert.deepEqual(readdirSync(folder), [])
  await web.call('start', options)
  assert.deepEqual(JSON.parse(readFileSync(options.keyringFile, 'utf8')), [FIRST])
  await eventually('the snapshot has the peer', () => /^alive: peer /m.test(contentsOf(folder).snapshot))
})

test('a share writes its snapshot after a take-over too', async (t) => {
  const { folder, peer, options } = await besidePeer(t)
  const shared = { ...options, tagsFile: undefined, share: shareFolder(t) }
  const [host, attached] = [await SharingProcess.start(t, shared), await SharingProcess.start(t, shared)]
  await host.end()
  await hostAmong([attached])
  const { lamportTime } = await peer.userEvent('deploy', '')
  await eventually('the event', async () => (await attached.call('heard')).includes('user-event deploy'))
  await eventually('its line', () => contentsOf(folder).snapshot.includes(`event-clock: ${lamportTime}\n`))
})

test('an agent beside a stray FOLKMOOT_KEY leaves its keyring file as it is', async (t) => {
  const folder = folderOf(t)
  const peer = await tolerantMember(t, { nodeName: 'peer', encryptionKeys: [FIRST] })
  const keyringFile = join(folder, 'keyring.json')
  writeFileSync(keyringFile, JSON.stringify([FIRST]))
  const start = (flags: string[], env = {}) =>
    SerfAgent.run(t, {
      program: 'folkmoot',
      name: 'agent',
      flags: [`-keyring-file=${keyringFile}`, ...flags],
      env,
    })
  const joining = [`-join=${addressOf(peer)}`]
  await (await start(joining)).kill()
  const stored = contentsOf(folder)

  await assert.rejects(start(joining, { FOLKMOOT_KEY: WRONG }), /no installed key could decrypt/i)
  assert.deepEqual(contentsOf(folder), stored)
  const alone = await start([], { FOLKMOOT_KEY: WRONG })
  alone.child.kill('SIGINT')
  assert.equal(await alone.ended(), 0)
  assert.deepEqual(contentsOf(folder), stored)
  await start(joining)
})

test('an agent that fails after its member has started creates no file', async (t) => {
  const cwd = folderOf(t)
  const peer = await tolerantMember(t, { nodeName: 'peer', encryptionKeys: [FIRST] })
  const files = ['-keyring-file=keyring.json', '-tags-file=tags.json', '-snapshot=snapshot']
  const failures: [string[], RegExp][] = [
    [[`-rpc-addr=${addressOf(peer)}`], /Error starting RPC listener/],
    [['-rpc-addr=127.0.0.1:0', `-join=${addressOf(peer)}`], /Joining cluster/],
  ]
  for (const [flags, output] of failures) {
    const args = ['agent', '-node=agent', '-bind=127.0.0.1:0', ...files, ...flags]
    const agent = new Running('folkmoot', args, { cwd, env: { FOLKMOOT_KEY: WRONG } })
    t.after(() => agent.kill())
    assert.equal(await agent.ended(), 1)
    assert.match(agent.output, output)
    assert.deepEqual(readdirSync(cwd), [])
  }
})
