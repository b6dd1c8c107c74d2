/**
 * Where the files of the checkout lie. Tests run from source or compiled, and start modules of the
 * same kind.
 */
import { join } from 'node:path'

const isSource = import.meta.filename.endsWith('.ts')
const modules = join(import.meta.dirname, '..', '..')

/** The folder of the checkout. */
export const checkout = isSource ? modules : join(modules, '..')

/**
 * The path of a module as this run loads it. `source` is the path of its source in the checkout.
 */
export function modulePath(source: string): string {
  return join(modules, isSource ? source : source.replace(/\.ts$/, '.js'))
}
