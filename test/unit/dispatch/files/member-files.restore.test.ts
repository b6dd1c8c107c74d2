/** What a member does with its keyring file and its tags file when it starts. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { writeKeyring } from '../../../../src/dispatch/files/keyring.ts'
import { writeTags } from '../../../../src/dispatch/files/tags-file.ts'
import type { FileOutcome } from '../../../../src/mail/mail.ts'
import type { ClusterOptions } from '../../../../src/options/options.ts'
import { encodeTagFilter } from '../../../../src/wire/messages/query-filters.ts'
import { LoneDispatch } from '../../../support/actors/dispatch-alone.ts'
import { utf8 } from '../../../support/text.ts'

const KEY = new Uint8Array(16).fill(1)
const WITH_KEY = { keyringFile: 'keys.json', encryptionKeys: [KEY] }
const MISSING = { ok: false, code: 'ENOENT', message: 'no such file' } as const
const WRITTEN = { ok: true, bytes: new Uint8Array(0) } as const

function starting(options: ClusterOptions): LoneDispatch {
  const lone = new LoneDispatch(options)
  lone.command({ type: 'restore' })
  return lone
}

/** Ends the oldest file operation, and returns it. */
function finish(lone: LoneDispatch, outcome: FileOutcome) {
  const operation = lone.operations.shift() ?? assert.fail('no file operation has started')
  lone.dispatch.receive({ type: 'file', operationId: operation.operationId, outcome }, lone.now)
  return operation
}

/** The file has no fingerprint yet, and gets one. */
function finishFingerprint(lone: LoneDispatch): void {
  finish(lone, MISSING)
  finish(lone, WRITTEN)
}

function stateOf(lone: LoneDispatch): string {
  const reply = lone.replies.get(1)
  if (reply === undefined) return 'starting'
  return reply.ok ? 'started' : reply.error.code
}

test('creates a missing keyring file from encryptionKeys before it starts', () => {
  const lone = starting(WITH_KEY)
  finish(lone, MISSING)
  finishFingerprint(lone)
  assert.equal(stateOf(lone), 'starting')
  const write = finish(lone, WRITTEN)
  assert.deepEqual(write.type === 'replace' && write.bytes, writeKeyring([KEY]))
  assert.equal(stateOf(lone), 'started')
})

test('does not start if it cannot create the keyring file', () => {
  const lone = starting(WITH_KEY)
  finish(lone, MISSING)
  finishFingerprint(lone)
  finish(lone, { ok: false, code: 'EROFS', message: 'read-only file system' })
  assert.equal(stateOf(lone), 'ERR_FILE_UNWRITABLE')
})

test('does not start without a keyring file and without a first key', () => {
  const lone = starting({ keyringFile: 'keys.json' })
  finish(lone, MISSING)
  assert.equal(stateOf(lone), 'ERR_FILE_UNREADABLE')
})

test('does not start with a file that is unreadable or malformed, and leaves it untouched', () => {
  const denied = { ok: false, code: 'EACCES', message: 'permission denied' } as const
  for (const options of [WITH_KEY, { tagsFile: 'tags.json' }])
    for (const outcome of [denied, { ok: true, bytes: Uint8Array.of(0x7b) } as const]) {
      const lone = starting(options)
      finish(lone, outcome)
      assert.equal(stateOf(lone), 'ERR_FILE_UNREADABLE')
      assert.deepEqual(lone.operations, [])
    }
})

test('warns only if a tags file without a fingerprint overrides different tags of the options', () => {
  const warnings = (tags: Record<string, string>) => {
    const lone = starting({ tagsFile: 'tags.json', tags })
    finish(lone, { ok: true, bytes: writeTags({ role: 'db' }) })
    finishFingerprint(lone)
    return lone.logged.join()
  }
  assert.match(warnings({ role: 'web' }), /^warn this member announces the tags of .*tags\.json/)
  assert.equal(warnings({ role: 'db' }), '')
  assert.equal(warnings({}), '')
})

test('does not start if it cannot read a fingerprint', () => {
  const cases: [ClusterOptions, Uint8Array][] = [
    [WITH_KEY, writeKeyring([KEY])],
    [{ ...WITH_KEY, tagsFile: 'tags.json' }, writeTags({})],
  ]
  for (const [options, bytes] of cases) {
    const lone = starting(options)
    finish(lone, { ok: true, bytes })
    if (options.tagsFile !== undefined) finish(lone, MISSING)
    finish(lone, { ok: false, code: 'EACCES', message: 'permission denied' })
    assert.equal(stateOf(lone), 'ERR_FILE_UNREADABLE')
  }
})

test('warns only if a keyring file without a fingerprint overrides different keys of the options', () => {
  const warnings = (encryptionKeys: Uint8Array[]) => {
    const lone = starting({ keyringFile: 'keys.json', encryptionKeys })
    finish(lone, { ok: true, bytes: writeKeyring([KEY]) })
    finishFingerprint(lone)
    return lone.logged.join()
  }
  assert.match(warnings([new Uint8Array(16)]), /^warn this member uses the keys of keys\.json/)
  assert.equal(warnings([KEY]), '')
  assert.equal(warnings([]), '')
})

test('logs that a changed option has replaced its file', () => {
  const cases: [ClusterOptions, Uint8Array][] = [
    [WITH_KEY, writeKeyring([new Uint8Array(16)])],
    [{ tagsFile: 'tags.json', tags: { role: 'web' } }, writeTags({ role: 'db' })],
  ]
  for (const [options, bytes] of cases) {
    const lone = starting(options)
    finish(lone, { ok: true, bytes })
    finish(lone, { ok: true, bytes: utf8('0'.repeat(64)) })
    finish(lone, WRITTEN)
    finish(lone, WRITTEN)
    assert.match(lone.logged.join(), /^info .* changed, and replaces? .* of (keys|tags)\.json$/)
  }
})

test('applies query filters to the tags of the file, which protocol 2 does not announce', () => {
  const lone = starting({ tagsFile: 'tags.json', protocolVersion: 2 })
  finish(lone, { ok: true, bytes: writeTags({ zone: 'west' }) })
  finishFingerprint(lone)
  lone.receive({ filters: [encodeTagFilter('zone', '^west$')] })
  assert.equal(lone.queries.length, 1)
})
