/** Event handlers respond under this package's agent as they do under Serf's. */
import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { connect } from 'folkmoot/client'
import { folderOf } from '../../support/local.ts'
import { SerfAgent, withoutSerf } from '../../support/processes/serf-agent.ts'
import { textOf } from '../../support/text.ts'

const PAYLOAD = '안녕 $(id)'
/** Runs after each handler, and responds if that one has not. Serf runs one script at a time. */
const NO_RESPONSE = 'no response'

/** Scripts for bash, each in a file, with their responses. */
const FILES: Record<string, [script: string, response: string]> = {
  plain: ['cat', PAYLOAD],
  device: ['cat /dev/stdin', PAYLOAD],
  variable: ['payload=$(</dev/stdin); echo "got $payload"', `got ${PAYLOAD}`],
  // biome-ignore lint/suspicious/noTemplateCurlyInString: this is an expansion of the shell
  loop: ['while read line; do echo "got $line"; done < "${1:-/dev/stdin}"', `got ${PAYLOAD}`],
  node: [`'${process.execPath}' -p 'fs.readFileSync("/dev/stdin", "utf8").trim()'`, PAYLOAD],
  note: ['set -e; echo note > /dev/stderr; echo done > /dev/stdout', 'note\ndone'],
  order: ['echo 1; echo 2 >&2; echo 3; echo 4 >&2; echo 5', '1\n2\n3\n4\n5'],
  pipes: ['[ -p /dev/stdin ] && [ -p /dev/stdout ] && [ /dev/stdout -ef /dev/stderr ] && echo yes', 'yes'],
  failure: ['echo no; exit 3', NO_RESPONSE],
  killed: ['echo no; kill -9 $$', NO_RESPONSE],
}

/** Scripts in the configuration itself. */
const INLINE: typeof FILES = {
  input: ['cat /dev/stdin > /dev/stderr', PAYLOAD],
  arguments: ['echo "$0 $#" # and a comment', '/bin/sh 0'],
  quotes: [`echo 'a  "b"' "\\$1" \\\\`, 'a  "b" $1 \\'],
  lines: ['cat <<END\none\nEND\necho two', 'one\ntwo'],
  exec: ['exec echo replaced', 'replaced'],
  exit: ["trap 'echo last' EXIT; echo first; exit 0; echo never", 'first\nlast'],
  syntax: ['echo no; (', NO_RESPONSE],
  descriptors: ['for fd in 3 4; do [ -e /dev/fd/$fd ] && echo $fd; done; echo none', 'none'],
  background: ['(sleep 0.2; echo late) & echo early', 'early\nlate'],
  daemon: ['sleep 600 >/dev/null 2>&1 & echo $! > "$FOLDER/daemon"; echo started', 'started'],
  parent: ['[ $PPID = $(cat "$FOLDER/agent") ] && echo agent', 'agent'],
}

async function responsesOf(t: TestContext, program: 'serf' | 'folkmoot'): Promise<Record<string, string>> {
  let daemon = 0
  t.after(() => daemon > 0 && process.kill(daemon))
  const folder = folderOf(t)
  const scripts = Object.entries(INLINE).map(([name, [script]]) => [name, script])
  for (const [name, [script]] of Object.entries(FILES)) {
    writeFileSync(join(folder, name), `#!/bin/bash\n${script}\n`, { mode: 0o755 })
    scripts.push([name, join(folder, name)])
  }
  const handlers = [
    ...scripts.map(([name, script]) => `query:${name}=${script}`),
    `query=echo ${NO_RESPONSE}`,
  ]
  const flags = handlers.map((handler) => `-event-handler=${handler}`)
  const agent = await SerfAgent.run(t, { program, name: 'solo', flags, env: { FOLDER: folder } })
  writeFileSync(join(folder, 'agent'), String(agent.child.pid))
  await using client = await connect(agent.rpc)
  const responses: Record<string, string> = {}
  for (const [name] of scripts) {
    for await (const { payload } of client.query(name, PAYLOAD, { timeout: 30_000 }).responses()) {
      responses[name] = textOf(payload).trimEnd()
      break
    }
    if (existsSync(join(folder, 'daemon'))) daemon = Number(readFileSync(join(folder, 'daemon'), 'utf8'))
  }
  return responses
}

test('handlers respond as under Serf', { skip: withoutSerf }, async (t) => {
  const expected = Object.entries({ ...INLINE, ...FILES }).map(([name, [, response]]) => [name, response])
  const underSerf = await responsesOf(t, 'serf')
  assert.deepEqual(underSerf, Object.fromEntries(expected))
  assert.deepEqual(await responsesOf(t, 'folkmoot'), underSerf)
})
