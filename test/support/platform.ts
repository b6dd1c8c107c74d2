/** What an operating system lacks, and imitation of other systems. */
import { spawnSync } from 'node:child_process'
import type { TestContext } from 'node:test'

/** Makes this thread take the branches for `platform` until the test ends. */
export function imitate(t: Pick<TestContext, 'after'>, platform: NodeJS.Platform): void {
  const real = process.platform
  Object.defineProperty(process, 'platform', { value: platform })
  t.after(() => Object.defineProperty(process, 'platform', { value: real }))
}

/** For the option `skip` of a test that needs something that Windows lacks. */
export function onWindows(missing: string): string | false {
  return process.platform === 'win32' && `Windows has no ${missing}`
}

/** For the option `skip` of a test that mounts files in a namespace. */
export function withoutMounts(): string | false {
  const mayMount = process.platform === 'linux' && spawnSync('unshare', ['--mount', 'true']).status === 0
  return !mayMount && 'mount namespaces need Linux and root'
}
