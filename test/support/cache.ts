import { homedir } from 'node:os'
import { join } from 'node:path'

/** A directory for downloads and builds that later runs reuse. It can be deleted at any time. */
export function cacheDirectory(name: string): string {
  return join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'folkmoot', name)
}
