/**
 * A member that was away during a key rotation, and returns with the old keys: it warns once, and
 * does not form its own cluster.
 */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { type ClusterOptions, isFolkmootError } from 'folkmoot'
import { fingerprint } from '../../../../src/wire/framing/keyring.ts'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, DETECTING, folderOf } from '../../../support/local.ts'
import { startMember } from '../../../support/members.ts'

const [OLD, NEW] = [1, 2].map((byte) => Buffer.alloc(32, byte))
const text = (key: Uint8Array): string => Buffer.from(key).toString('base64')

const start = (t: TestContext, options: ClusterOptions) => startMember(t, { ...DETECTING, ...options })

const until = (what: string, holds: () => boolean) => eventually(what, holds, { within: 40_000, every: 25 })

test('warns once about a stale keyring, and rejects join() with the reason', async (t) => {
  const folder = folderOf(t)
  const keyringFile = join(folder, 'keyring')
  const snapshotPath = join(folder, 'snapshot')
  const stays = await start(t, { nodeName: 'stays', encryptionKeys: [text(OLD)] })
  const options = { nodeName: 'away', encryptionKeys: [text(OLD)], keyringFile, snapshotPath }
  const away = await start(t, options)
  await away.join([addressOf(stays)])
  await until('both know both', () => stays.memberCount === 2 && away.memberCount === 2)
  assert.deepEqual(await away.keys.fingerprints(), [fingerprint(OLD)])
  await away.shutdown()
  await until('it is missed', () => stays.member('away')?.status === 'failed')
  await stays.keys.rotate(text(NEW), { grace: 0, except: ['away'] })

  const said: string[] = []
  const warn = (message: string) => said.push(message)
  const logger = { debug: () => undefined, info: () => undefined, warn, error: warn }
  const back = await start(t, { ...options, logger, rejoin: { minInterval: 50, maxInterval: 200 } })
  const aboutKeys = () => said.filter((message) => /encrypted with an unknown key/.test(message))
  await until('it says so', () => aboutKeys().length > 0)
  await new Promise((resolve) => setTimeout(resolve, 600))
  assert.equal(aboutKeys().length, 1, 'once, however often it is tried')
  const cure = `The local keys are from ${keyringFile}, unless encryptionKeys or FOLKMOOT_KEY has changed: if this member missed a rotation, write the new key there`
  assert.ok(aboutKeys()[0].endsWith(cure), aboutKeys()[0])
  assert.equal(back.memberCount, 1)
  assert.equal(back.connection, 'joining', 'it is still to come into its cluster')
  await assert.rejects(
    back.join([addressOf(stays)]),
    (error) =>
      isFolkmootError(error) &&
      /no installed key could decrypt/.test(error.message) &&
      error.message.endsWith(cure),
  )
  // The fingerprints that a person would compare.
  const [stale, current] = [await back.keys.fingerprints(), await stays.keys.fingerprints()]
  assert.deepEqual([stale, current], [[fingerprint(OLD)], [fingerprint(NEW)]])
  await back.shutdown()
  writeFileSync(keyringFile, JSON.stringify([text(NEW)]))
  const again = await start(t, options)
  await until(
    'with the right key it finds its cluster',
    () => again.members({ status: 'alive' }).length === 2,
  )
})

test('gives each key a fingerprint that does not reveal it', () => {
  const keys = [16, 24, 32].flatMap((length) => [0, 1, 2].map((byte) => new Uint8Array(length).fill(byte)))
  const prints = keys.map(fingerprint)
  assert.equal(new Set(prints).size, keys.length)
  assert.deepEqual(prints, keys.map(fingerprint))
  for (const print of prints) assert.match(print, /^[0-9a-f]{8}$/)
})
