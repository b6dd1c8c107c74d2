/** What a member does with its keyring file and its tags file when it starts. */

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { writeKeyring } from '../../../../src/dispatch/files/keyring.ts'
import { writeTags } from '../../../../src/dispatch/files/tags-file.ts'
import type { DispatchCommand } from '../../../../src/mail/commands.ts'
import type { FileOperation, FileOutcome } from '../../../../src/mail/mail.ts'
import { AGENT_SETTINGS, type ClusterOptions } from '../../../../src/options/options.ts'
import { encodeTagFilter } from '../../../../src/wire/messages/query-filters.ts'
import { LoneDispatch } from '../../../support/actors/dispatch-alone.ts'
import { textOf, utf8 } from '../../../support/text.ts'

type Tags = Record<string, string>

const [FIRST, ROTATED, FRESH] = [1, 2, 3].map((byte) => new Uint8Array(16).fill(byte))
const withKeys = (...encryptionKeys: Uint8Array[]) => ({ keyringFile: 'keys', encryptionKeys })
const withTags = (tags: Tags) => ({ tagsFile: 'tags', tags })
const keyring = (...keys: Uint8Array[]) => textOf(writeKeyring(keys))

class Disk {
  readonly files: Map<string, string>
  /** The operations that fail, as in `read keys` or `write keys`. */
  readonly failing = new Set<string>()
  /** Further writes never finish, as if the process were killed. */
  writesLeft = Number.POSITIVE_INFINITY

  constructor(files: Record<string, string> = {}) {
    this.files = new Map(Object.entries(files))
  }

  /** Reads the files, as a start does before it binds the sockets. */
  restore(options: ClusterOptions, isConfirmed = false): Member {
    return new Member(this, options, isConfirmed)
  }

  /** A start that succeeds, and meets a peer. */
  start(options: ClusterOptions): Member {
    const member = this.restore(options)
    member.run({ type: 'confirm-start' })
    member.meetPeer()
    return member
  }

  run(operation: FileOperation): FileOutcome | undefined {
    const { type, path } = operation
    if (this.failing.has(`${type === 'read' ? 'read' : 'write'} ${path}`))
      return { ok: false, code: 'EACCES', message: 'denied' }
    if (type === 'replace' && this.writesLeft-- <= 0) return undefined
    if (type === 'replace') this.files.set(path, textOf(operation.bytes))
    const text = type === 'read' ? this.files.get(path) : ''
    return text === undefined
      ? { ok: false, code: 'ENOENT', message: 'missing' }
      : { ok: true, bytes: utf8(text) }
  }
}

class Member {
  readonly lone: LoneDispatch
  /** `ok`, or the code of the error. */
  readonly outcome: string
  keys: readonly Uint8Array[] = []
  readonly #disk: Disk
  #commands = 0

  constructor(disk: Disk, options: ClusterOptions, isConfirmed: boolean) {
    this.#disk = disk
    this.lone = new LoneDispatch(options)
    this.outcome = this.run({ type: 'restore', isConfirmed })
  }

  /** The tags that replace those of the options. */
  get tags(): unknown {
    const reply = this.lone.replies.get(1)
    return reply?.ok ? Reflect.get(Object(reply.value), 'tags') : undefined
  }

  get warnings(): string {
    return this.lone.logged.filter((line) => line.startsWith('warn')).join()
  }

  run(command: DispatchCommand): string {
    this.lone.command(command)
    this.#serve()
    const reply = this.lone.replies.get(++this.#commands)
    if (reply === undefined) return 'waiting'
    return reply.ok ? 'ok' : reply.error.code
  }

  meetPeer(): void {
    this.lone.dispatch.receive({ type: 'peer-met' }, 0)
    this.#serve()
  }

  /** Answers in place of the disk and of gossip. */
  #serve(): void {
    const { operations, toGossip, dispatch } = this.lone
    for (let operation = operations[0]; operation !== undefined; operation = operations[0]) {
      const outcome = this.#disk.run(operation)
      if (outcome === undefined) return
      operations.shift()
      dispatch.receive({ type: 'file', operationId: operation.operationId, outcome }, 0)
    }
    const mail = toGossip.shift()
    if (mail?.type !== 'keyring') return
    this.keys = mail.keys
    dispatch.receive({ type: 'keyring-set', version: mail.version }, 0)
    this.#serve()
  }
}

test('does not start with a file that is unreadable or malformed, or with an unreadable fingerprint', () => {
  for (const [options, path] of [
    [withKeys(FIRST), 'keys'],
    [withTags({}), 'tags'],
  ] as const) {
    assert.equal(new Disk({ [path]: '{' }).restore(options).outcome, 'ERR_FILE_UNREADABLE')
    for (const unreadable of [path, `${path}.fingerprint`]) {
      const disk = new Disk()
      disk.failing.add(`read ${unreadable}`)
      assert.equal(disk.restore(options).outcome, 'ERR_FILE_UNREADABLE')
    }
  }
})

test('records an event during the start only for an agent, whose handlers run already', () => {
  for (const isAgent of [false, true]) {
    const agent = isAgent && { [AGENT_SETTINGS]: { retrySeeds: [] } }
    const member = new Disk().restore({ snapshotPath: 'snapshot', ...agent })
    member.lone.userEvent('deploy')
    assert.equal(member.lone.operations.length, isAgent ? 1 : 0)
    member.run({ type: 'confirm-start' })
  }
})

describe('the keyring file', () => {
  /** A member has started with the option `FIRST`, and has rotated its keys. */
  function rotated(): Disk {
    const disk = new Disk()
    disk.start(withKeys(FIRST)).run({ type: 'encrypt', keys: [ROTATED] })
    return disk
  }

  test('is created when the start is confirmed, or at once if earlier actors have started', () => {
    const [disk, continued] = [new Disk(), new Disk()]
    const member = disk.restore(withKeys(FIRST))
    assert.equal(disk.files.size, 0)
    member.run({ type: 'confirm-start' })
    assert.equal(disk.files.get('keys'), keyring(FIRST))
    continued.restore(withKeys(FIRST), true)
    assert.deepEqual(continued.files, disk.files)
  })

  test('must exist, or be creatable from a first key', () => {
    const disk = new Disk()
    assert.equal(disk.restore(withKeys()).outcome, 'ERR_FILE_UNREADABLE')
    disk.failing.add('write keys')
    assert.equal(disk.restore(withKeys(FIRST)).outcome, 'ERR_FILE_UNWRITABLE')
  })

  test('keeps its keys until a changed option has both started and met a peer', () => {
    const confirm = (member: Member) => member.run({ type: 'confirm-start' })
    const meet = (member: Member) => member.meetPeer()
    for (const [first, second] of [
      [confirm, meet],
      [meet, confirm],
    ]) {
      const disk = rotated()
      const before = new Map(disk.files)
      const member = disk.restore(withKeys(FRESH))
      assert.deepEqual(member.keys, [FRESH])
      assert.match(member.lone.logged.join(), /^info the keys of the options have changed/)
      first(member)
      member.run({ type: 'encrypt', verifyIncoming: false })
      assert.deepEqual(disk.files, before)
      second(member)
      assert.equal(disk.files.get('keys'), keyring(FRESH))
      assert.deepEqual(disk.start(withKeys(FIRST)).keys, [FIRST])
    }
  })

  test('keeps a rotation of a member that has a changed option and no peer', () => {
    const disk = rotated()
    const member = disk.restore(withKeys(FRESH))
    assert.equal(member.run({ type: 'encrypt', keys: [FIRST, FRESH] }), 'ok')
    member.run({ type: 'confirm-start' })
    member.meetPeer()
    assert.deepEqual(disk.start(withKeys(FRESH)).keys, [FIRST, FRESH])
  })

  test('loses to a changed option, however early the process is killed', () => {
    for (const writes of [0, 1, 2]) {
      const disk = rotated()
      disk.writesLeft = writes
      assert.equal(disk.start(withKeys(FRESH)).run({ type: 'sync' }), writes < 2 ? 'waiting' : 'ok')
      disk.writesLeft = Number.POSITIVE_INFINITY
      assert.deepEqual(disk.start(withKeys(FRESH)).keys, [FRESH])
      assert.equal(disk.files.get('keys'), keyring(FRESH))
    }
  })

  test('is created again from a changed option', () => {
    const disk = rotated()
    disk.files.delete('keys')
    disk.restore(withKeys(FRESH), true).run({ type: 'encrypt', keys: [ROTATED] })
    assert.deepEqual(disk.start(withKeys(FRESH)).keys, [ROTATED])
  })

  test('wins over a removed option, and over the return of the earlier one', () => {
    const disk = rotated()
    assert.deepEqual(disk.start(withKeys()).keys, [ROTATED])
    const member = disk.start(withKeys(FIRST))
    assert.deepEqual(member.keys, [ROTATED])
    assert.equal(member.warnings, '')
  })

  test('must be writable for a changed option, unless it has changed together with the option', () => {
    for (const path of ['keys', 'keys.fingerprint']) {
      const disk = rotated()
      disk.failing.add(`write ${path}`)
      assert.equal(disk.restore(withKeys(FRESH)).outcome, 'ERR_FILE_UNWRITABLE')
      assert.equal(disk.restore(withKeys(ROTATED)).outcome, path === 'keys' ? 'ok' : 'ERR_FILE_UNWRITABLE')
    }
  })

  test('refuses a rotation while its fingerprint is outdated, since the next start would undo it', () => {
    const disk = rotated()
    const member = disk.restore(withKeys(FRESH), true)
    disk.failing.add('write keys.fingerprint')
    member.meetPeer()
    assert.match(member.warnings, /the keyring file keys could not be written: denied/)
    assert.equal(member.run({ type: 'encrypt', keys: [FIRST] }), 'ERR_FILE_UNWRITABLE')
    disk.failing.clear()
    assert.equal(member.run({ type: 'encrypt', keys: [FIRST] }), 'ok')
    assert.deepEqual(disk.start(withKeys(FRESH)).keys, [FIRST])
  })

  test('wins if its fingerprint is damaged, and gets a new one', () => {
    for (const damage of [() => '', (text: string) => text.slice(1), (text: string) => `0${text}`]) {
      const disk = rotated()
      disk.files.set('keys.fingerprint', damage(disk.files.get('keys.fingerprint') ?? ''))
      assert.deepEqual(disk.start(withKeys(FRESH)).keys, [ROTATED])
      assert.deepEqual(disk.start(withKeys(FIRST)).keys, [FIRST])
    }
  })

  test('warns if it overrides other keys of the options without a fingerprint, which may be unwritable', () => {
    const disk = new Disk({ keys: keyring(FIRST) })
    disk.failing.add('write keys.fingerprint')
    assert.match(disk.start(withKeys(FRESH)).warnings, /^warn this member uses the keys of keys/)
    assert.equal(disk.start(withKeys(FIRST)).warnings, '')
    assert.equal(disk.start(withKeys()).warnings, '')
  })
})

describe('the tags file', () => {
  function changedAtRunTime(option: Tags, tags: Tags): Disk {
    const disk = new Disk()
    disk.start(withTags(option)).run({ type: 'keep-tags', tags })
    return disk
  }

  test('gets only the changed tags, however early the process is killed', () => {
    for (const writes of [0, 1, 2, 3]) {
      const disk = changedAtRunTime({ a: '1', b: '1', c: '1' }, { a: 'set', b: 'set', constructor: 'set' })
      const options = withTags({ a: '1', b: '2', c: '1' })
      disk.writesLeft = writes
      disk.start(options)
      disk.writesLeft = Number.POSITIVE_INFINITY
      assert.deepEqual(disk.start(options).tags, { a: 'set', b: '2', constructor: 'set' })
    }
  })

  test('is replaced with a warning if the copy of the previous option is missing, damaged or outdated', () => {
    for (const copy of [undefined, '{', '{ "version": "0" }']) {
      const disk = changedAtRunTime({ version: '1' }, { version: '1', rack: '7' })
      if (copy === undefined) disk.files.delete('tags.option')
      else disk.files.set('tags.option', copy)
      const member = disk.start(withTags({ version: '2' }))
      assert.deepEqual(member.tags, { version: '2' })
      assert.match(
        member.warnings,
        /replaces all tags of tags, since its previous value is unknown.*"version" is/,
      )
    }
  })

  test('is replaced with a warning if its tags do not fit beside the changed ones', () => {
    const long = 'x'.repeat(300)
    const member = changedAtRunTime({}, { set: long }).start(withTags({ added: long }))
    assert.deepEqual(member.tags, { added: long })
    assert.match(member.warnings, /too long.*"set" is "x+" instead of nothing/)
  })

  test('warns if it overrides other tags of the options without a fingerprint', () => {
    const warnings = (tags: Tags) => new Disk({ tags: '{ "role": "db" }' }).start(withTags(tags)).warnings
    assert.match(warnings({ role: 'web' }), /^warn this member announces the tags of tags/)
    assert.equal(warnings({ role: 'db' }), '')
    assert.equal(warnings({}), '')
  })

  test('has the tags for query filters, which protocol 2 does not announce', () => {
    const disk = new Disk({ tags: textOf(writeTags({ zone: 'west' })) })
    const { lone } = disk.start({ tagsFile: 'tags', protocolVersion: 2 })
    lone.receive({ filters: [encodeTagFilter('zone', '^west$')] })
    assert.equal(lone.queries.length, 1)
  })
})
