/** The chunks of `lib/` that a short command loads. The bundler can join what `test/smoke/cli/loading.test.ts` finds apart. */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { checkout } from '../../support/checkout.ts'

const lib = join(checkout, 'lib')

function sourcesOf(chunk: string): string[] {
  return JSON.parse(readFileSync(join(lib, `${chunk}.map`), 'utf8')).sources
}

/** The chunk of a source file, and all chunks that it loads by static imports. */
function chunksFor(source: string): Set<string> {
  const mapped = readdirSync(lib).flatMap((file) => (file.endsWith('.js.map') ? file.slice(0, -4) : []))
  const chunks = new Set(mapped.filter((chunk) => sourcesOf(chunk).includes(`../${source}`)))
  assert.equal(chunks.size, 1, `the chunks with ${source}`)
  for (const chunk of chunks)
    for (const [, imported] of readFileSync(join(lib, chunk), 'utf8').matchAll(/^import .*"\.\/(.+)";$/gm))
      chunks.add(imported)
  return chunks
}

test('the packed command members loads no code of a member', () => {
  const chunks = [...chunksFor('src/cli/process.ts'), ...chunksFor('src/cli/commands/members.ts')]
  assert.ok(
    chunks.some((chunk) => chunk.startsWith('shared-')),
    'imports are followed',
  )
  assert.deepEqual(
    chunks.filter((chunk) => chunk.startsWith('member-parts')),
    [],
  )
  assert.ok([...chunksFor('src/cluster/cluster.ts')].some((chunk) => chunk.startsWith('member-parts')))
})
