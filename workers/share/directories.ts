/**
 * The directories that hold the sockets of a share. Only their user has access.
 *
 *     share: '/run/web'    /run/web/folkmoot
 *     share: 'web'         /tmp/folkmoot-UID/web
 *                          /tmp/folkmoot-UID-RANDOM/web, if another user has taken that name
 *
 * Processes search all of these, because they can create different ones concurrently.
 */
import { chmodSync, lstatSync, mkdirSync, mkdtempSync, readdirSync, rmSync, type Stats } from 'node:fs'
import { isAbsolute, join } from 'node:path'
import { ShareFailed } from '../../src/errors/share.ts'
import { messageOf } from '../../src/util/error-text.ts'

/** Not `os.tmpdir()`: the processes of one user can have different values of TMPDIR. */
const TMP = '/tmp'
const GROUP_AND_OTHERS_MASK = 0o077
const ADVICE = 'Set `share` to the absolute path of a directory that this user can write to'

/** In a container, `userInfo()` throws for a user without a name. */
const uid = (): number => process.getuid?.() ?? 0

/** Creates the directory for the sockets of this process if necessary. Throws ShareFailed. */
export function ownDirectory(share: string): string {
  try {
    const directory = isAbsolute(share) ? join(share, 'folkmoot') : join(ownParent(), share)
    mkdirSync(directory, { recursive: true, mode: 0o700 })
    if (secure(directory)) return directory
    const owner = lstatSync(directory).uid
    if (owner === uid()) throw new Error(`${directory} is not a directory`)
    throw new Error(`${directory} belongs to the user ${owner}, and this process runs as ${uid()}`)
  } catch (error) {
    throw new ShareFailed(`${messageOf(error)}. ${ADVICE}`, { cause: error })
  }
}

/** The directories that can hold the sockets of other processes. */
export function allDirectories(share: string): string[] {
  if (isAbsolute(share)) return [join(share, 'folkmoot')]
  return [defaultParent(), ...fallbackParents()].filter(secure).map((parent) => join(parent, share))
}

/** The paths in a directory. A directory of another user counts as empty. */
export function pathsIn(directory: string): string[] {
  return secure(directory) ? namesIn(directory).map((name) => join(directory, name)) : []
}

function defaultParent(): string {
  return join(TMP, `folkmoot-${uid()}`)
}

function fallbackParents(): string[] {
  const paths = namesIn(TMP).map((name) => join(TMP, name))
  return paths.filter((path) => path.startsWith(`${defaultParent()}-`)).sort()
}

function ownParent(): string {
  const parent = defaultParent()
  try {
    mkdirSync(parent, { mode: 0o700 })
  } catch (error) {
    if (statsOf(parent) === undefined) throw error
  }
  return secure(parent) ? parent : (fallbackParents().find(secure) ?? mkdtempSync(`${parent}-`))
}

/**
 * Returns whether this is a directory of this user, and closes it to other users. Kubernetes opens
 * the directories of a volume to the `fsGroup` at each start.
 */
function secure(directory: string): boolean {
  const found = statsOf(directory)
  if (!found?.isDirectory() || found.uid !== uid()) return false
  if ((found.mode & GROUP_AND_OTHERS_MASK) === 0) return true
  chmodSync(directory, 0o700)
  for (const name of namesIn(directory)) {
    const path = join(directory, name)
    const entry = statsOf(path)
    if (entry?.uid !== uid() && !entry?.isDirectory()) rmSync(path, { force: true })
  }
  return true
}

export function namesIn(directory: string): string[] {
  try {
    return readdirSync(directory)
  } catch {
    // The directory can be removed at any time, and /tmp need not be readable.
    return []
  }
}

/** Undefined if the path does not exist, or is in a directory that this user cannot access. */
function statsOf(path: string): Stats | undefined {
  try {
    return lstatSync(path)
  } catch {
    return undefined
  }
}
