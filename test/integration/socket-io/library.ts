/** The adapter of this release or of the previous one. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as current from 'folkmoot'
import { createAdapter } from 'folkmoot/socket.io'
import { type PREVIOUS_RELEASE, releasedFolder } from '../../support/released.ts'

export type Version = 'current' | typeof PREVIOUS_RELEASE

export async function libraryOf(
  version: Version,
): Promise<{ Cluster: typeof current.Cluster; createAdapter: typeof createAdapter }> {
  if (version === 'current') return { Cluster: current.Cluster, createAdapter }
  const load = (file: string) => import(pathToFileURL(join(releasedFolder(), 'lib', file)).href)
  return { ...(await load('index.js')), ...(await load('socket.io.js')) }
}
