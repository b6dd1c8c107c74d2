/** The programs that bind for production. `test/package/two-hosts` has those that need a build. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { withoutNamespaces as skip } from '../../../support/networks/virtual-network.ts'
import { copyExamples, recipe } from '../examples/programs.ts'
import { textOf } from '../pages.ts'
import { GREETINGS, testIpFamilies } from './ip-families.ts'

const PROGRAMS = {
  'server.mjs': textOf('docs/examples/server.mjs'),
  'fastify.mjs': recipe('fastify.mjs'),
  'share-worker.mjs': textOf('docs/examples/share-worker.mjs'),
}

for (const [file, code] of Object.entries(PROGRAMS))
  test(file, { skip }, async (t) => {
    const folder = copyExamples()
    writeFileSync(join(folder, file), `${code}globalThis.member = cluster${GREETINGS}`)
    await testIpFamilies(t, folder, [file])
  })
