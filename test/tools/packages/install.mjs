/**
 * Installs the packages of this folder's lockfile, unless they are current, and links them into the
 * checkout's `node_modules`. `npm ci` leaves them out, because `npm start` and `npm test` need none of them.
 *
 * To add one, run `npm install --package-lock-only --save-exact NAME` in this folder.
 */
import { execSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  unlinkSync,
} from 'node:fs'
import { dirname, join } from 'node:path'

const modules = realpathSync(join(import.meta.dirname, '..', '..', '..', 'node_modules'))
const lockfile = readFileSync(join(import.meta.dirname, 'package-lock.json'), 'utf8')
const hash = createHash('sha256').update(lockfile).digest('hex').slice(0, 12)
const home = join(modules, '.cache', 'folkmoot', `packages-${hash}`)

/** The folder gets its name when it is complete, so that an interrupted installation is not used. */
function install() {
  console.error('Installing the packages of test/tools/packages/, which this command needs.')
  mkdirSync(dirname(home), { recursive: true })
  const scratch = mkdtempSync(`${home}-`)
  const cwd = join(scratch, 'packages')
  try {
    for (const file of ['package.json', 'package-lock.json'])
      cpSync(join(import.meta.dirname, file), join(cwd, file))
    const flags = '--ignore-scripts --prefer-offline --no-audit --no-fund --loglevel=error'
    execSync(`npm ci --prefix . ${flags}`, { cwd, stdio: ['ignore', 'ignore', 'inherit'] })
    // Another command may have been faster.
    if (!existsSync(home)) renameSync(cwd, home)
  } finally {
    rmSync(scratch, { recursive: true, force: true })
  }
}

/** A package that `npm ci` has installed stays. */
function link(name) {
  const [target, path] = [join(home, 'node_modules', name), join(modules, name)]
  const present = lstatSync(path, { throwIfNoEntry: false })
  if (present?.isDirectory() || (existsSync(path) && realpathSync(path) === target)) return
  if (present !== undefined) unlinkSync(path)
  mkdirSync(dirname(path), { recursive: true })
  symlinkSync(target, path, 'junction')
}

if (!existsSync(home)) install()
for (const name of Object.keys(JSON.parse(lockfile).packages[''].dependencies)) link(name)
