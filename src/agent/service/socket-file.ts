/**
 * The socket file of `serveAgent()`: whether it is stale, and whether it is still the same file.
 */
import { lstatSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { uptime } from 'node:os'
import { date } from '../../system/timers.ts'

/**
 * Identifies the socket file at `path`; undefined if there is none. The time is part of it, since a
 * new file often reuses the inode of a removed one.
 */
export function socketIdOf(path: string): string | undefined {
  const found = lstatSync(path, { throwIfNoEntry: false, bigint: true })
  return found?.isSocket() ? `${found.ino} ${found.mtimeNs}` : undefined
}

/** Removes the socket file of a process that was killed. Live sockets and other files stay. */
export async function removeStaleSocket(path: string): Promise<void> {
  const id = socketIdOf(path)
  if (id === undefined) return
  const isRefused = await new Promise((settle) => {
    const socket = connect(path, () => {
      socket.destroy()
      settle(false)
    })
    socket.once('error', (error) => settle('code' in error && error.code === 'ECONNREFUSED'))
  })
  // Another process may have put its socket there meanwhile.
  if (isRefused && !hasLiveOwner(path) && socketIdOf(path) === id) rmSync(path, { force: true })
}

/**
 * Writes this process's ID next to its socket, and returns a function that removes it. Only Linux
 * distinguishes a full backlog from a stale socket: macOS and the BSDs refuse connections to both.
 */
export function recordOwner(path: string): () => void {
  if (process.platform === 'linux') return () => undefined
  const file = ownerFileOf(path)
  rmSync(file, { force: true })
  // Exclusive, so that a link that another user has put there is not followed.
  writeFileSync(file, String(process.pid), { flag: 'wx', mode: 0o600 })
  return () => rmSync(file, { force: true })
}

function hasLiveOwner(path: string): boolean {
  const file = ownerFileOf(path)
  try {
    // After a reboot the id belongs to another process.
    if (statSync(file).mtimeMs < date() - uptime() * 1_000) return false
    const pid = Number(readFileSync(file, 'utf8'))
    return pid > 0 && process.kill(pid, 0)
  } catch {
    return false
  }
}

function ownerFileOf(path: string): string {
  return `${path}.pid`
}
