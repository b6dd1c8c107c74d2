/** The entry points of the package under test. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

export type Library = Pick<typeof import('folkmoot'), 'Cluster'> &
  Pick<typeof import('folkmoot/objects'), 'objects'> &
  Pick<typeof import('folkmoot/postgres'), 'postgres'> &
  Pick<typeof import('folkmoot/presence'), 'presence'> &
  Pick<typeof import('folkmoot/simulator'), 'simulate' | 'memoryStorage'> &
  Pick<typeof import('folkmoot/socket.io'), 'createAdapter'>

const ENTRY_POINTS = ['index', 'objects', 'postgres', 'presence', 'simulator', 'socket.io']

/** `build`: a built checkout. Without it, the package is imported by its name. */
export async function loadLibrary(build?: string): Promise<Library> {
  const specifierOf = (entry: string) => {
    if (build !== undefined) return pathToFileURL(join(build, 'lib', `${entry}.js`)).href
    return entry === 'index' ? 'folkmoot' : `folkmoot/${entry}`
  }
  return Object.assign({}, ...(await Promise.all(ENTRY_POINTS.map((entry) => import(specifierOf(entry))))))
}
