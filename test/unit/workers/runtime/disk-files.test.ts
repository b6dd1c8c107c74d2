import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { FileRequests } from '../../../../src/dispatch/files/file-requests.ts'
import type { FileOutcome } from '../../../../src/mail/mail.ts'
import { DiskFiles } from '../../../../workers/runtime/disk-files.ts'
import { modulePath } from '../../../support/checkout.ts'
import { folderOf } from '../../../support/local.ts'
import { onWindows, withoutMounts } from '../../../support/platform.ts'
import { utf8 } from '../../../support/text.ts'

function createFiles(t: TestContext) {
  const folder = folderOf(t)
  const files: FileRequests = new FileRequests((operation) => disk.run(operation))
  const disk = new DiskFiles((number, outcome) => files.onFinished(number, outcome))
  const done = (run: (done: (outcome: FileOutcome) => void) => void) => new Promise<FileOutcome>(run)
  return { folder, files, disk, done, path: join(folder, 'file') }
}

test('runs the operations on a path in order, before close() resolves', async (t) => {
  const { files, disk, path } = createFiles(t)
  const order: string[] = []
  const note = (what: string) => (outcome: FileOutcome) => order.push(`${what} ${outcome.ok}`)
  files.append(path, utf8('one\n'), 0o644, 'buffer', note('append'))
  files.replace(path, utf8('two\n'), 0o600, note('replace'))
  files.append(path, utf8('three\n'), 0o644, 'sync', note('append'))
  files.read(path, (outcome) => order.push(outcome.ok ? Buffer.from(outcome.bytes).toString() : outcome.code))
  await disk.close()
  assert.deepEqual(order, ['append true', 'replace true', 'append true', 'two\nthree\n'])
  assert.equal(files.inFlight, 0)
})

test('replaces a file with the given mode, and leaves no other file', async (t) => {
  const { files, done, path, folder } = createFiles(t)
  writeFileSync(path, 'old', { mode: 0o644 })
  writeFileSync(`${path}.new`, 'left by a crash')
  assert.deepEqual(await done((end) => files.replace(path, utf8('secret'), 0o600, end)), {
    ok: true,
    bytes: new Uint8Array(0),
  })
  assert.equal(readFileSync(path, 'utf8'), 'secret')
  if (process.platform !== 'win32') assert.equal(statSync(path).mode & 0o777, 0o600)
  assert.deepEqual(readdirSync(folder), ['file'])
})

test('checks whether a file can be replaced, and changes nothing', async (t) => {
  const { files, done, path, folder } = createFiles(t)
  const check = (target: string) => done((end) => files.checkWritable(target, utf8('new'), 0o600, end))
  assert.equal((await check(path)).ok, true)
  assert.deepEqual(readdirSync(folder), [])
  writeFileSync(path, 'old')
  assert.equal((await check(path)).ok, true)
  assert.equal((await check(join(folder, 'none', 'file'))).ok, false)
  assert.deepEqual(readdirSync(folder), ['file'])
  assert.equal(readFileSync(path, 'utf8'), 'old')
})

test('replaces the file that a link points to, not the link', {
  skip: onWindows('symbolic links for ordinary users'),
}, async (t) => {
  const { files, done, path, folder } = createFiles(t)
  writeFileSync(path, 'old')
  const link = join(folder, 'link')
  symlinkSync(path, link)
  await done((end) => files.replace(link, utf8('new'), 0o600, end))
  assert.equal(readFileSync(path, 'utf8'), 'new')
})

test('reports errors with the code of the system', async (t) => {
  const { files, done, path, folder } = createFiles(t)
  const code = async (run: (end: (outcome: FileOutcome) => void) => void) => {
    const outcome = await done(run)
    return outcome.ok ? 'ok' : outcome.code
  }
  assert.equal(await code((end) => files.read(path, end)), 'ENOENT')
  assert.equal(await code((end) => files.read(folder, end)), 'EISDIR')
  const nowhere = join(folder, 'no', 'such')
  assert.equal(await code((end) => files.read(nowhere, end)), 'ENOTDIR', 'never to be made')
  assert.equal(await code((end) => files.append(nowhere, utf8('x'), 0o644, 'buffer', end)), 'ENOENT')
  assert.equal(await code((end) => files.replace(nowhere, utf8('x'), 0o644, end)), 'ENOENT')
  const ontoDirectory = await code((end) => files.replace(folder, utf8('x'), 0o644, end))
  // Windows can open a directory for writing, and fails later with another code.
  assert.match(ontoDirectory, process.platform === 'win32' ? /^E[A-Z]+$/ : /^EISDIR$/)
  assert.equal(existsSync(`${folder}.new`), false)
  // Root may write to any file, so a full device stands for a disk that refuses.
  if (process.platform === 'linux') {
    assert.equal(await code((end) => files.append('/dev/full', utf8('x'), 0o644, 'buffer', end)), 'ENOSPC')
  }
})

test('leaves a complete file after a crash if the file is a mount point', { skip: withoutMounts() }, (t) => {
  const { folder } = createFiles(t)
  const program = modulePath('test/support/programs/mounted-files.ts')
  const shown = execFileSync('unshare', ['--mount', process.execPath, program, folder], { encoding: 'utf8' })
  assert.deepEqual(JSON.parse(shown), {
    replaced: ['', 'new', ['file']],
    tooLong: ['ENOSPC', 'new', ['file']],
    recovered: ['whole now', 'whole now', ['file']],
    closedFolder: ['', 'newer', ['file']],
    readOnly: ['EROFS', 'newer'],
  })
})

test('refuses more than 64 operations at the same time', async (t) => {
  const { files, disk, path } = createFiles(t)
  const codes: string[] = []
  for (let i = 0; i < 65; i++) {
    files.append(path, utf8('x'), 0o644, 'buffer', (outcome) => codes.push(outcome.ok ? 'ok' : outcome.code))
  }
  assert.deepEqual(codes, ['EBUSY'])
  await disk.close()
  assert.equal(readFileSync(path, 'utf8').length, 64)
})
