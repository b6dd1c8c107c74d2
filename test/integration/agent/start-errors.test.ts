/**
 * Failed starts: a Serf agent and this one get the same flags, and must print the same lines and
 * end with the same status.
 */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { temporaryFolder } from '../../support/local.ts'
import { freePort, freshIp } from '../../support/networks/addresses.ts'
import { type Program, run, withoutSerf } from '../../support/processes/serf-agent.ts'
import { IS_FULL_MATRIX } from '../../support/scale.ts'

const KEY = 'T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s='
const folder = temporaryFolder('folkmoot-starts-')
const FILES: Record<string, string> = {
  'tags.json': '{"a":"b"}',
  'bad.json': 'nonsense',
  'no-keys.json': '[]',
  'bad-key.json': '["zz"]',
  'short-key.json': '["YWJj"]',
  'keys.json': JSON.stringify([KEY]),
  'unknown.json': '{"unknown_x":1}',
  'protocol.json': '{"user_event_size_limit":10000}',
}
for (const [name, text] of Object.entries(FILES)) writeFileSync(join(folder, name), text)
mkdirSync(join(folder, 'folder'))
const at = (name: string) => join(folder, name)

/** One failure of each step of the start. Resolvers reject `no@host` without asking a name server. */
const FAILURES: string[][] = [
  ['-encrypt=YWJj'],
  ['-iface=nosuch'],
  ['-bind=no@host'],
  ['-event-handler=foo=bar.sh'],
  [`-tags-file=${at('bad.json')}`],
  [`-keyring-file=${at('short-key.json')}`],
  ['-snapshot=/nowhere/s'],
  [`-config-file=${at('unknown.json')}`],
  ['-nosuchflag'],
]

const RELEASE_FAILURES: string[][] = [
  ['-encrypt=zz!'],
  ['-protocol=6'],
  ['-protocol=1'],
  ['-profile=bogus'],
  ['-iface=lo'],
  ['-bind=127.0.0.1:99999'],
  ['-advertise=no@host'],
  ['-advertise=1.2.3.4:x'],
  ['-log-level=bogus'],
  ['-tag=foo'],
  ['-retry-interval=x'],
  ['-rpc-addr=127.0.0.1'],
  ['-rpc-addr=no@host:1'],
  [`-tags-file=${at('tags.json')}`, '-role=b'],
  [`-tags-file=${at('folder')}`],
  [`-keyring-file=${at('none')}`],
  [`-keyring-file=${at('bad-key.json')}`],
  [`-keyring-file=${at('bad.json')}`],
  [`-snapshot=${at('folder')}`],
  [`-config-file=${at('none')}`],
  [`-config-file=${at('bad.json')}`],
  [`-config-file=${at('protocol.json')}`],
]

/** Cases with a name in Serf's own tests. */
const NAMED: [string, string[]][] = [
  ['TestAgentTagsFile_BadOptions', [`-tags-file=${at('tags.json')}`, '-tag=a=b']],
  ['TestAgentKeyringFile_BadOptions', [`-keyring-file=${at('keys.json')}`, `-encrypt=${KEY}`]],
  ['TestAgentKeyringFile_NoKeys', [`-keyring-file=${at('no-keys.json')}`]],
]

/**
 * The lines for users. The texts of JSON parsers, the name server that was asked, and the
 * help may differ.
 */
function linesOf(stdout: string): string[] {
  return stdout
    .replace(/(==> )?\n?(==> )?Usage: [\s\S]*$/, '')
    .replace(/127\.\d+\.\d+\.\d+/g, 'ADDRESS')
    .replace(/ on \S+:53: no such host/g, ': no such host')
    .replace(/(Failed to decode (tags|keyring) file: |Error decoding '[^']*bad.json': ).*/g, '$1')
    .split('\n')
    .filter((line) => line !== '' && line !== '==> ')
}

async function failsAlike(args: readonly string[]): Promise<void> {
  const ip = freshIp()
  const own = ['-node=n1', `-bind=${ip}:7946`, `-rpc-addr=${ip}:${await freePort(ip)}`]
  const [ours, real] = await Promise.all(
    (['folkmoot', 'serf'] satisfies Program[]).map((kind) => run(kind, ['agent', ...own, ...args])),
  )
  assert.deepEqual(linesOf(ours.stdout), linesOf(real.stdout))
  assert.deepEqual([ours.exit, ours.stderr], [real.exit, real.stderr])
}

describe('starts that fail', { skip: withoutSerf }, () => {
  for (const [name, args] of NAMED) test(`${name}: as with a Serf agent`, () => failsAlike(args))
  for (const args of [...FAILURES, ...(IS_FULL_MATRIX ? RELEASE_FAILURES : [])])
    test(`fails like Serf with ${args.join(' ').replaceAll(folder, '')}`, () => failsAlike(args))
})
