/**
 * Names, payloads and responses on the command line: bytes pass through pipes unchanged, and
 * control characters never reach a terminal. The agents are those of Serf, and `script`
 * provides the terminal.
 */
import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { promisify } from 'node:util'
import { printableJson, safeTable, textOfBytes } from '../../../src/cli/printable.ts'
import { printable } from '../../../src/util/printable.ts'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { FOLKMOOT_CLI, SerfAgent, withoutSerf } from '../../support/processes/serf-agent.ts'
import { withoutProgram } from '../../support/tools.ts'

const run = promisify(execFile)
const FORGED = 'web\u001b[2J|failed\nforged  10.0.0.9:7946  alive\u202e'

test('escapes control characters, and keeps letters of all languages', () => {
  assert.equal(printable(FORGED), 'web\\x1b[2J|failed\\nforged  10.0.0.9:7946  alive\\u202e')
  assert.equal(printable('Zürich 東京 👩‍🚀 می‌خواهم'), 'Zürich 東京 👩‍🚀 می‌خواهم')
  assert.equal(printable('\u009b2J\u2028\u0000'), '\\x9b2J\\u2028\\x00')
})

test('keeps the meaning of JSON without raw control characters', () => {
  const value = { name: FORGED, 'a\u009b': '\u007f' }
  const json = printableJson(value)
  assert.deepEqual(JSON.parse(json), value)
  assert.match(json, /^[\n\x20-\x7e]+$/)
})

test('escapes a name that would forge a cell or a row', () => {
  assert.equal(
    safeTable([
      ['a|b', 'c\nd'],
      ['e', 'f'],
    ]),
    'a|b  c\\nd\ne    f',
  )
})

test('escapes bytes that are not UTF-8', () => {
  assert.equal(textOfBytes(Buffer.from('Zürich')), 'Zürich')
  assert.equal(textOfBytes(Buffer.from('caf\u00e9 \u00ff', 'latin1')), 'caf\\xe9 \\xff')
})

/** The output of a shell command that runs in a terminal. */
function onTerminal(command: string): string {
  const { stdout } = spawnSync('script', ['-qec', command, '/dev/null'], {
    encoding: 'utf8',
    timeout: 60_000,
  })
  return stdout
}

test('escapes a forged name in a terminal, and prints it like Serf in a pipe', {
  skip: withoutSerf || withoutProgram('script'),
}, async (t) => {
  const agent = await SerfAgent.run(t, { program: 'serf', name: FORGED })
  const command = `'${process.execPath}' '${FOLKMOOT_CLI}' members -rpc-addr=${agent.rpc}`
  const rows = onTerminal(command).trim().split('\r\n')
  assert.equal(rows.length, 1, rows.join('\n'))
  assert.match(rows[0], /^[\x20-\x7e]+$/)
  assert.ok(rows[0].startsWith('web\\x1b[2J|failed\\nforged'), rows[0])
  const [ours, real] = [await agent.command('folkmoot', 'members'), await agent.command('serf', 'members')]
  assert.equal(ours.stdout, real.stdout)
})

describe('bytes that are not UTF-8', { concurrency: 2, skip: withoutSerf }, () => {
  const bytes = Buffer.from('caf\u00e9 \u00ff\n', 'latin1')
  for (const kind of ['serf', 'folkmoot'] as const) {
    test(`pass unchanged in payloads and responses of a ${kind} agent`, async (t) => {
      const file = join(folderOf(t), 'payload')
      const flags = [
        `-event-handler=user:bin=cat >>${file}`,
        "-event-handler=query:bin=printf 'caf\\351 \\377\\n'",
      ]
      const agent = await SerfAgent.run(t, { program: kind, name: 'n1', flags })
      const rpc = `-rpc-addr=${agent.rpc}`
      for (const program of ['serf', `'${process.execPath}' '${FOLKMOOT_CLI}'`]) {
        writeFileSync(file, '')
        await run('sh', ['-c', `${program} event ${rpc} -coalesce=false bin "$(printf 'caf\\351 \\377')"`])
        await eventually('the handler has the payload', () => readFileSync(file).includes('\n'))
        assert.deepEqual(readFileSync(file), bytes, program)
        const query = `${program} query ${rpc} -timeout=3s -no-ack bin`
        const { stdout } = await run('sh', ['-c', query], { encoding: 'buffer' })
        assert.ok(stdout.includes(bytes), `${program}: ${stdout}`)
      }
    })
  }
})
