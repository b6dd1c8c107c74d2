/** Which modules of the product a compiled test imports by their paths, instead of by the package's name. */
import { readFileSync } from 'node:fs'
import { dirname, relative, resolve, sep } from 'node:path'

/** Includes the imports of the test's helpers. The paths are relative to `dist`, with forward slashes. */
export function productImportsOf(module: string, dist: string, seen = new Set<string>()): string[] {
  if (seen.has(module)) return []
  seen.add(module)
  const path = relative(dist, module).replaceAll(sep, '/')
  if (/^(src|workers)\//.test(path)) return [path]
  const imports = readFileSync(module, 'utf8').matchAll(/^(?:import|export) (?:.* from )?"(\.[^"]+)"/gm)
  return [...imports].flatMap(([, next]) => productImportsOf(resolve(dirname(module), next), dist, seen))
}
