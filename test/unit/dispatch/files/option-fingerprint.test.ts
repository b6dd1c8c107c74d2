/** The order of the writes, and what happens if one fails or the process is killed between them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FileRequests } from '../../../../src/dispatch/files/file-requests.ts'
import { type Newer, reconcile } from '../../../../src/dispatch/files/option-fingerprint.ts'
import type { FileOperation, FileOutcome } from '../../../../src/mail/mail.ts'
import { textOf, utf8 } from '../../../support/text.ts'

const FILE = 'keys'
const FINGERPRINT = 'keys.fingerprint'

class Disk {
  readonly files = new Map<string, string>()
  /** The operations that fail, as in `replace keys`. */
  readonly failing = new Set<string>()

  /** Returns the winner or the error's message, and undefined if the process is killed after `maxWrites`. */
  start(option: string, maxWrites = Number.POSITIVE_INFINITY): string | undefined {
    let result: Newer | Error | undefined
    let writes = 0
    const requests: FileRequests = new FileRequests((operation) => {
      if (operation.type === 'read' || writes++ < maxWrites)
        requests.onFinished(operation.operationId, this.#run(operation))
    })
    const stored = this.files.get(FILE)
    const contents = { option: utf8(option), stored: stored === undefined ? undefined : utf8(stored) }
    reconcile(
      requests,
      { file: 'keyring', path: FILE, mode: 0o600, ...contents, canWin: option !== '' },
      (newer) => {
        result = newer
      },
    )
    return result instanceof Error ? result.message : result
  }

  #run(operation: FileOperation): FileOutcome {
    if (this.failing.has(`${operation.type} ${operation.path}`))
      return { ok: false, code: 'EACCES', message: 'denied' }
    if (operation.type !== 'read') this.files.set(operation.path, textOf(operation.bytes))
    const text = this.files.get(operation.path)
    return text === undefined
      ? { ok: false, code: 'ENOENT', message: 'missing' }
      : { ok: true, bytes: utf8(text) }
  }
}

/** A member has started with the option `first`, and has then written `rotated` into the file. */
function usedDisk(): Disk {
  const disk = new Disk()
  disk.start('first')
  disk.files.set(FILE, 'rotated')
  return disk
}

test('a changed option wins once, however early the process is killed', () => {
  for (const writes of [0, 1]) {
    const disk = usedDisk()
    assert.equal(disk.start('second', writes), undefined)
    assert.equal(disk.start('second'), 'option')
    assert.equal(disk.files.get(FILE), 'second')
    assert.equal(disk.start('second'), 'file')
  }
})

test('a changed option also replaces a file that was deleted', () => {
  const disk = usedDisk()
  disk.files.delete(FILE)
  assert.equal(disk.start('second'), 'option')
  assert.equal(disk.files.get(FILE), 'second')
})

test('an option that cannot win is no change, and neither is the return of the earlier one', () => {
  const disk = usedDisk()
  assert.equal(disk.start(''), 'file')
  assert.equal(disk.start('first'), 'file')
  assert.equal(disk.files.get(FILE), 'rotated')
})

test('fails if it cannot write a change, and leaves the fingerprint for the next start', () => {
  for (const path of [FILE, FINGERPRINT]) {
    const disk = usedDisk()
    disk.failing.add(`replace ${path}`)
    assert.equal(disk.start('second'), `the keyring file ${path} could not be written: denied`)
    disk.failing.clear()
    assert.equal(disk.start('second'), 'option')
  }
})

test('does not write a file that has changed together with the option', () => {
  const disk = usedDisk()
  disk.failing.add(`replace ${FILE}`)
  assert.equal(disk.start('rotated'), 'option')
  assert.equal(disk.start('rotated'), 'file')
})

test('replaces a damaged fingerprint, and leaves the file as it is', () => {
  for (const damage of [() => '', (text: string) => text.slice(1), (text: string) => `0${text}`]) {
    const disk = usedDisk()
    disk.files.set(FINGERPRINT, damage(disk.files.get(FINGERPRINT) ?? ''))
    assert.equal(disk.start('second'), 'unknown')
    assert.equal(disk.start('second'), 'file')
    assert.equal(disk.files.get(FILE), 'rotated')
  }
})

test('fails if it cannot read the fingerprint', () => {
  const disk = usedDisk()
  disk.failing.add(`read ${FINGERPRINT}`)
  assert.match(String(disk.start('first')), /keys\.fingerprint .*denied/)
})

test('stores a fingerprint that later releases must compute in the same way', () => {
  assert.equal(
    usedDisk().files.get(FINGERPRINT),
    '511cf5c0016e32a814a2baef7747a53adaf830ce95ccce8d1a35eba4c8a2d522\n',
  )
})
