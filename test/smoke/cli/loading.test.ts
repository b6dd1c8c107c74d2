/**
 * The modules that a short command loads. Scripts call `folkmoot members` in loops, so each
 * needless module costs time.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { test } from 'node:test'

const dist = join(import.meta.dirname, '..', '..', '..')

/** All modules that a compiled module loads by static imports. */
function loadedWith(file: string, found = new Set<string>()): Set<string> {
  if (found.has(file)) return found
  found.add(file)
  const code = readFileSync(file, 'utf8')
  for (const [, specifier] of code.matchAll(/^(?:import|export|\}) ?[^;'"]*?from ["'](\.[^"']+)["']/gm))
    loadedWith(join(dirname(file), specifier), found)
  return found
}

test('loads only the RPC client for the command members', () => {
  const found = new Set([
    ...loadedWith(join(dist, 'src/cli/process.js')),
    ...loadedWith(join(dist, 'src/cli/commands/members.js')),
  ])
  const modules = [...found].map((file) => relative(dist, file).replaceAll('\\', '/'))
  assert.ok(modules.includes('src/agent/rpc/client.js') && modules.includes('src/cli/command.js'))
  const needed =
    /^(src\/cli|src\/agent\/(rpc|go|agent-api)|src\/util\/(abort-signals|async-queue|bytes|durations|error-text|fifo|printable)|src\/wire\/(address|msgpack))/
  assert.deepEqual(
    modules.filter((module) => !needed.test(module)),
    [],
  )
  const others = modules.filter((module) => /cli\/commands\/(?!members|index)/.test(module))
  assert.deepEqual(others, [], 'code of other commands')
})
