/**
 * Performs the file operations of dispatch. Operations on one path run in order, and each result is
 * sent back as mail. A file that is appended to stays open. It is closed before it is replaced,
 * because Windows cannot rename over an open file.
 *
 * A file is replaced by an atomic rename:
 *
 *     write FILE.new -> sync -> rename it to FILE
 *
 * A file that Docker bind-mounts cannot be replaced by a rename, so it is overwritten in place
 * while a complete copy exists next to it. After a crash, the next read first restores the file
 * from that copy:
 *
 *     write FILE.new -> sync -> rename it to FILE.folkmoot-unfinished
 *                    -> overwrite FILE -> sync -> remove the copy
 *
 * If the process may not create files in the directory, the file is overwritten without a copy.
 */
import { access, type FileHandle, open, readFile, realpath, rename, unlink } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { FileOperation, FileOutcome } from '../../src/mail/mail.ts'
import { sleep } from '../../src/system/timers.ts'
import { EMPTY } from '../../src/util/bytes.ts'
import { messageOf } from '../../src/util/error-text.ts'

/** A member never writes a larger file, so a larger one is not read. */
const MAX_FILE_BYTES = 256 * 1024 * 1024
/** On Windows, a virus scanner or an indexer may briefly lock the file. */
const RENAME_RETRY_DELAYS_MS = [10, 50, 200, 500]
const FILE_LOCKED_CODES = ['EPERM', 'EACCES', 'EBUSY']
/** The file is a mount point, or is on a different file system than its directory. */
const CANNOT_REPLACE_CODES = ['EBUSY', 'EXDEV']
/** The process may not create files in the directory. */
const CANNOT_CREATE_CODES = ['EACCES', 'EPERM', 'EROFS']
const LINE_FEED = 10

export class DiskFiles {
  readonly #finished: (id: number, outcome: FileOutcome) => void
  readonly #lastByPath = new Map<string, Promise<void>>()
  readonly #open = new Map<string, FileHandle>()

  constructor(finished: (id: number, outcome: FileOutcome) => void) {
    this.#finished = finished
  }

  run(operation: FileOperation): void {
    const { path, operationId: id } = operation
    const last = this.#lastByPath.get(path) ?? Promise.resolve()
    const next = last.then(async () => this.#finished(id, await outcomeOf(() => this.#do(operation))))
    this.#lastByPath.set(path, next)
  }

  /** Waits for all operations and closes all files. */
  async close(): Promise<void> {
    await Promise.all(this.#lastByPath.values())
    for (const path of [...this.#open.keys()]) await this.#closeFile(path)
  }

  #do(operation: FileOperation): Promise<Uint8Array> {
    switch (operation.type) {
      case 'read':
        return readMemberFile(operation.path)
      case 'append':
        return this.#append(operation)
      case 'replace':
        return this.#replace(operation)
      case 'check-writable':
        return checkWritable(operation)
    }
  }

  async #append(operation: Extract<FileOperation, { type: 'append' }>): Promise<Uint8Array> {
    const { path, bytes, mode, until } = operation
    const handle = this.#open.get(path) ?? (await open(path, 'a', mode))
    this.#open.set(path, handle)
    try {
      if (bytes.length > 0) await handle.appendFile(bytes)
      if (until === 'sync') await handle.sync()
    } catch (error) {
      // The next operation opens the file again.
      await this.#closeFile(path)
      throw error
    }
    return EMPTY
  }

  async #replace({ path, bytes, mode }: Extract<FileOperation, { type: 'replace' }>): Promise<Uint8Array> {
    // If the path is a symbolic link, replace its target and not the link.
    const target = await realpath(path).catch(() => path)
    const temporary = `${target}.new`
    await unlink(temporary).catch(() => undefined)
    await this.#closeFile(path)
    try {
      await writeNew(temporary, bytes, mode)
      await renameWithRetries(temporary, target)
    } catch (error) {
      const code = codeOf(error)
      if (CANNOT_REPLACE_CODES.includes(code)) {
        await changeInPlace(target, temporary, bytes).finally(() => unlink(temporary).catch(() => undefined))
      } else {
        await unlink(temporary).catch(() => undefined)
        if (!CANNOT_CREATE_CODES.includes(code) || !(await isThere(target))) throw error
        await writeInPlace(target, bytes)
      }
    }
    await syncDirectory(dirname(target))
    return EMPTY
  }

  async #closeFile(path: string): Promise<void> {
    const handle = this.#open.get(path)
    this.#open.delete(path)
    await handle?.close().catch(() => undefined)
  }
}

/** Takes the first steps of a replacement, and undoes them. */
async function checkWritable({
  path,
  bytes,
  mode,
}: Extract<FileOperation, { type: 'check-writable' }>): Promise<Uint8Array> {
  const target = await realpath(path).catch(() => path)
  const temporary = `${target}.new`
  const openInPlace = async () => (await open(target, 'r+')).close()
  await unlink(temporary).catch(() => undefined)
  try {
    await writeNew(temporary, bytes, mode)
  } catch (error) {
    if (!CANNOT_CREATE_CODES.includes(codeOf(error)) || !(await isThere(target))) throw error
    await openInPlace()
    return EMPTY
  } finally {
    await unlink(temporary).catch(() => undefined)
  }
  // A file that is mounted read-only can be neither replaced nor overwritten.
  await openInPlace().catch((error: unknown) => {
    if (codeOf(error) === 'EROFS') throw error
  })
  return EMPTY
}

/**
 * Opens a file for reading. A missing file may be created later, but a missing directory is
 * reported as a configuration error.
 */
async function openToRead(path: string): Promise<FileHandle> {
  try {
    return await open(path, 'r')
  } catch (error) {
    const directory = dirname(path)
    if (await isThere(directory)) throw error
    throw Object.assign(new Error(`the directory ${directory} does not exist`), { code: 'ENOTDIR' })
  }
}

function isThere(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  )
}

/** Reads one of a member's files, after completing any change that a crash interrupted. */
export async function readMemberFile(path: string): Promise<Uint8Array> {
  await finishChange(await realpath(path).catch(() => path))
  const handle = await openToRead(path)
  try {
    const { size } = await handle.stat()
    if (size > MAX_FILE_BYTES) {
      throw Object.assign(new Error(`${path} has ${size} bytes, more than ${MAX_FILE_BYTES}`), {
        code: 'EFBIG',
      })
    }
    const bytes = await handle.readFile()
    // A copy, since the buffer may belong to Node's pool and cannot be transferred to
    // another thread.
    return Uint8Array.from(bytes)
  } finally {
    await handle.close()
  }
}

/** Creates a file. Fails if it exists, since another program may have created it. */
async function writeNew(path: string, bytes: Uint8Array, mode: number): Promise<void> {
  const handle = await open(path, 'wx', mode)
  try {
    await handle.writeFile(bytes)
    await handle.sync()
  } finally {
    await handle.close()
  }
}

/** The path of the copy. The name is distinctive because the next read restores any such file. */
function copyOf(target: string): string {
  return `${target}.folkmoot-unfinished`
}

/**
 * Overwrites a file that cannot be replaced. `written` is the complete new file next to it. On
 * error, the old content is restored.
 */
async function changeInPlace(target: string, written: string, bytes: Uint8Array): Promise<void> {
  const copy = copyOf(target)
  const before = await readFile(target)
  await rename(written, copy)
  await syncDirectory(dirname(target))
  try {
    await writeInPlace(target, bytes)
  } catch (error) {
    // If this fails too, the copy remains as the only complete file.
    await writeInPlace(target, before)
    await unlink(copy)
    throw error
  }
  await unlink(copy)
}

/** Finishes a change that a crash has interrupted. */
async function finishChange(target: string): Promise<void> {
  const copy = copyOf(target)
  if (!(await isThere(copy))) return
  if (await isThere(target)) await writeInPlace(target, await readFile(copy))
  await unlink(copy)
}

/**
 * Overwrites a file. If the old content was longer, the same write pads it with line feeds, which
 * all of a member's formats allow. No old bytes remain if the process is killed before the file is
 * truncated.
 */
async function writeInPlace(path: string, bytes: Uint8Array): Promise<void> {
  const handle = await open(path, 'r+')
  try {
    const { size } = await handle.stat()
    const padded = new Uint8Array(Math.max(size, bytes.length)).fill(LINE_FEED)
    padded.set(bytes)
    for (let at = 0; at < padded.length; ) {
      const { bytesWritten } = await handle.write(padded, at, padded.length - at, at)
      at += bytesWritten
    }
    await handle.truncate(bytes.length)
    await handle.sync()
  } finally {
    await handle.close()
  }
}

async function renameWithRetries(from: string, to: string): Promise<void> {
  for (const wait of process.platform === 'win32' ? RENAME_RETRY_DELAYS_MS : []) {
    const outcome = await outcomeOf(() => rename(from, to).then(() => EMPTY))
    if (outcome.ok) return
    if (!FILE_LOCKED_CODES.includes(outcome.code)) break
    await sleep(wait)
  }
  await rename(from, to)
}

/**
 * Flushes the directory entry so that a rename survives a power failure. Not every system supports
 * this, so errors are ignored.
 */
async function syncDirectory(path: string): Promise<void> {
  const directory = await open(path, 'r').catch(() => undefined)
  await directory?.sync().catch(() => undefined)
  await directory?.close().catch(() => undefined)
}

async function outcomeOf(run: () => Promise<Uint8Array>): Promise<FileOutcome> {
  try {
    return { ok: true, bytes: await run() }
  } catch (error) {
    return { ok: false, code: codeOf(error), message: messageOf(error) }
  }
}

function codeOf(error: unknown): string {
  return error instanceof Error && 'code' in error ? String(error.code) : 'EUNKNOWN'
}
