/**
 * The tracing example of the guide, in a project that installs Folkmoot and then runs the guide's command.
 * npm chooses the newest SDK that supports the version of Node.js, so no lockfile of this repository applies.
 */
import assert from 'node:assert/strict'
import { tmpdir } from 'node:os'
import { describe, test } from 'node:test'
import {
  blockUnder,
  folderIn,
  NODE_LINES,
  run,
  shellWith,
  tarball,
  withoutRegistry,
} from './installations.ts'

const skip = await withoutRegistry()
const block = (language: string) => blockUnder('Tracing', language, 'docs/guide/monitoring.md')

describe('the tracing example', { concurrency: 1, skip }, () => {
  for (const line of [NODE_LINES[0], ...NODE_LINES.slice(-1)])
    test(`installs and runs on Node ${line}`, async (t) => {
      const cwd = folderIn(t, tmpdir(), { 'package.json': '{}', 'program.mjs': block('js') })
      const options = { cwd, env: await shellWith(line) }
      await run('npm', ['install', await tarball(), '--prefer-offline'], options)
      await run('sh', ['-ec', block('sh')], options)
      t.diagnostic(await run('npm', ['ls'], options))
      assert.equal(await run('node', ['program.mjs'], options), block('text'))
    })
})
