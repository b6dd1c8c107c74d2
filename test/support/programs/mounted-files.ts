/**
 * Writes and reads a file that is mounted over another one, as Docker does with
 * `-v ./tags.json:/app/tags.json`. Needs its own mount namespace, and prints the results.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { FileRequests } from '../../../src/dispatch/files/file-requests.ts'
import type { FileOutcome } from '../../../src/mail/mail.ts'
import { DiskFiles } from '../../../workers/runtime/disk-files.ts'
import { utf8 } from '../text.ts'

const [root] = process.argv.slice(2)
const [host, app] = [join(root, 'host'), join(root, 'app')]
mkdirSync(host)
mkdirSync(app)
// This file system is too small for a longer file.
execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64k', 'none', host])
const [mounted, file] = [join(host, 'file'), join(app, 'file')]
writeFileSync(mounted, 'the old text, which is longer')
writeFileSync(file, '')
execFileSync('mount', ['--bind', mounted, file])

const files: FileRequests = new FileRequests((operation) => disk.run(operation))
const disk = new DiskFiles((number, outcome) => files.onFinished(number, outcome))
const outcomeOf = (run: (done: (outcome: FileOutcome) => void) => void) =>
  new Promise<string>((resolve) =>
    run((outcome) => resolve(outcome.ok ? Buffer.from(outcome.bytes).toString() : outcome.code)),
  )
const replace = (text: string) => outcomeOf((done) => files.replace(file, utf8(text), 0o600, done))

const shown: Record<string, unknown> = {}
shown.replaced = [await replace('new'), readFileSync(mounted, 'utf8'), readdirSync(app)]
shown.tooLong = [await replace('x'.repeat(100_000)), readFileSync(mounted, 'utf8'), readdirSync(app)]
// As after a kill during a write: the file is incomplete, and its copy is complete.
writeFileSync(mounted, 'whole n')
writeFileSync(`${file}.folkmoot-unfinished`, 'whole now')
shown.recovered = [
  await outcomeOf((done) => files.read(file, done)),
  readFileSync(mounted, 'utf8'),
  readdirSync(app),
]
// The folder is read-only, and the file is mounted into it.
execFileSync('mount', ['--bind', app, app])
execFileSync('mount', ['-o', 'remount,bind,ro', app])
execFileSync('mount', ['--bind', mounted, file])
shown.closedFolder = [await replace('newer'), readFileSync(mounted, 'utf8'), readdirSync(app)]
execFileSync('mount', ['-o', 'remount,bind,ro', file])
shown.readOnly = [await replace('newest'), readFileSync(mounted, 'utf8')]
await disk.close()
console.log(JSON.stringify(shown))
