import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { folkmootVersion } from '../../../support/report/version.ts'
import { withoutProgram } from '../../../support/tools.ts'

const skip = process.platform === 'linux' ? withoutProgram('git') : 'the benchmarks need Linux'

test('names the version, the commit and uncommitted changes', { skip }, (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'version-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const options = { cwd: folder, env: { PATH: process.env.PATH }, encoding: 'utf8' } as const
  const git = (command: string) => execFileSync('git', command.split(' '), options)
  const setVersion = (directory: string, version: string) =>
    writeFileSync(join(directory, 'package.json'), JSON.stringify({ version }))
  setVersion(folder, '1.2.3')
  git('init --quiet')
  git('add .')
  git('-c user.name=test -c user.email=test@example.org commit --message First')
  const commit = git('rev-parse HEAD').slice(0, 8)
  assert.equal(folkmootVersion(folder), `1.2.3 (commit ${commit})`)

  setVersion(folder, '1.2.10')
  assert.equal(folkmootVersion(folder), `1.2.10 (commit ${commit}, with uncommitted changes)`)

  const archive = join(folder, 'archive')
  mkdirSync(archive)
  setVersion(archive, '1.0.0')
  assert.equal(folkmootVersion(archive), '1.0.0 (commit unknown)')
})
