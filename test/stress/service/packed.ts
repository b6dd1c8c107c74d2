/** Packs a built checkout and installs the tarball, without the registry. */
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

/** Returns the URL that `folkmoot` resolves to for an application in `folder`. */
export function installPacked(checkout: string, folder: string): string {
  const staged = join(folder, 'staged')
  const installed = join(folder, 'node_modules', 'folkmoot')
  // Some versions of npm run `prepare` despite --ignore-scripts, so a copy without scripts is packed.
  const manifest = { ...JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8')), scripts: {} }
  cpSync(join(checkout, 'lib'), join(staged, 'lib'), { recursive: true })
  writeFileSync(join(staged, 'package.json'), JSON.stringify(manifest))
  const flags = ['--silent', '--offline', '--no-update-notifier', '--cache', join(folder, 'npm-cache')]
  const tarball = execFileSync('npm', ['pack', ...flags], { cwd: staged, encoding: 'utf8' }).trim()
  mkdirSync(installed, { recursive: true })
  execFileSync('tar', ['-xzf', join(staged, tarball), '-C', installed, '--strip-components=1'])
  for (const dependency of [...Object.keys(manifest.dependencies), '@opentelemetry'])
    symlinkSync(join(checkout, 'node_modules', dependency), join(folder, 'node_modules', dependency))
  return pathToFileURL(createRequire(join(folder, 'application.js')).resolve('folkmoot')).href
}
