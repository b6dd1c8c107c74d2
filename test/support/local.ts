/** Helpers for members in the process of the test. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { checkout } from './checkout.ts'

/**
 * Options for tests that are not about timeouts. No suspicion expires during a test, so a starved
 * member is never declared failed. A test that waits for a failure needs `DETECTING`.
 */
export const LOAD_TOLERANT = {
  profile: 'lan',
  suspicionMult: 100,
  gossipInterval: 100,
} as const satisfies ClusterOptions

/** The same with the default suspicion timeout, which also detects a member that nobody watches yet. */
export const DETECTING = { ...LOAD_TOLERANT, suspicionMult: 4 } as const satisfies ClusterOptions

/** The address at which others join a member, as `ip:port`. */
export function addressOf(cluster: Cluster): string {
  const { address, port } = cluster.localMember()
  return `${address}:${port}`
}

const folders: string[] = []

/** A folder that is removed when this process exits. */
export function temporaryFolder(prefix: string, parent = tmpdir()): string {
  const folder = mkdtempSync(join(parent, prefix))
  folders.push(folder)
  return folder
}

/** A temporary folder for programs. Below `dist/`, the name `folkmoot` resolves to the compiled sources. */
export function programFolder(): string {
  return temporaryFolder('programs-', join(checkout, 'dist'))
}

/** A folder that is removed after the test, and again at the exit: members that stop later write to it. */
export function folderOf(t: Pick<TestContext, 'after'>, prefix = 'folkmoot-'): string {
  const folder = temporaryFolder(prefix)
  t.after(() => {
    try {
      remove(folder)
    } catch {
      // An error would skip the hooks that stop those members.
    }
  })
  return folder
}

process.once('exit', () => folders.forEach(remove))

function remove(folder: string): void {
  rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
}
