/** Helpers for members in the process of the test. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import type { Cluster, ClusterOptions } from 'folkmoot'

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

const leftovers: string[] = []

/**
 * A folder that is removed after the test. Members that are ended later may write to it meanwhile.
 * An error here would skip the hooks that end them, so the folder is tried again at the exit.
 */
export function folderOf(t: Pick<TestContext, 'after'>, prefix = 'folkmoot-'): string {
  const folder = mkdtempSync(join(tmpdir(), prefix))
  t.after(() => {
    try {
      remove(folder)
    } catch {
      leftovers.push(folder)
    }
  })
  return folder
}

process.once('exit', () => leftovers.forEach(remove))

function remove(folder: string): void {
  rmSync(folder, { recursive: true, force: true })
}
