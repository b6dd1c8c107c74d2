/** Which modules of the product a compiled test imports by their paths, instead of by the package's name. */
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join, relative, resolve, sep } from 'node:path'

const PRODUCT = /^(src|workers)\//

/**
 * The test, its helpers, the programs that they name with `new URL()`, and the product's modules that
 * any of them imports. The paths are relative to `dist`, with forward slashes.
 */
export function modulesOf(module: string, dist: string, seen = new Set<string>()): string[] {
  if (seen.has(module)) return []
  seen.add(module)
  const path = relative(dist, module).replaceAll(sep, '/')
  if (PRODUCT.test(path)) return [path]
  const code = readFileSync(module, 'utf8')
  const targetsOf = (pattern: RegExp): string[] =>
    [...code.matchAll(pattern)].map(([, specifier]) => resolve(dirname(module), specifier))
  const imports = targetsOf(/^(?:import|export) (?:.* from )?"(\.[^"]+)"/gm)
  const programs = targetsOf(/new URL\("([^"]+\.js)", import\.meta\.url\)/g).filter(
    (program) => program.startsWith(join(dist, 'test')) && existsSync(program),
  )
  return [path, ...[...imports, ...programs].flatMap((next) => modulesOf(next, dist, seen))]
}

export function productImportsOf(module: string, dist: string): string[] {
  return modulesOf(module, dist).filter((path) => PRODUCT.test(path))
}
