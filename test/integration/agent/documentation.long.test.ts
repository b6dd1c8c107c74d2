/**
 * The commands in Serf's documentation, with its default ports, carried out by `serf` and then by
 * this program under the same name. Both print the same, end with the same status, and cause the
 * same events in handlers.
 */

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { temporaryFolder } from '../../support/local.ts'
import { VirtualNetwork, withoutNamespaces } from '../../support/networks/virtual-network.ts'
import { killAtExit } from '../../support/processes/child-process.ts'
import { FOLKMOOT_CLI, type Program, RPC_TOKEN, withoutSerf } from '../../support/processes/serf-agent.ts'

const AGENTS = [
  'serf agent -node=foo -bind=127.0.0.1:5000 -config-file=agent.json -event-handler=handler.sh',
  'serf agent -node=bar -bind=127.0.0.1:5001 -rpc-addr=127.0.0.1:7374 -config-file=token.json',
]
/** From Serf's pages on the first steps, on each command, and on event handlers. */
const COMMANDS = [
  'serf join 127.0.0.1:5001',
  'serf members',
  'serf members -tag role=load-balancer',
  "serf members -status=alive -name='fo.*' -format=json",
  'serf event -coalesce=false hello-there',
  'serf event -coalesce=false deploy 1.0.2',
  'serf event',
  'serf query load',
  'serf query my-name-is Mitchell',
  "serf query -node=bar -tag 'role=.*' -no-ack load",
  'serf tags -set env=prod -delete datacenter',
  'serf tags',
  'serf members -detailed',
  'serf reachability',
  'serf rtt nobody',
  'serf keys -list',
  'serf keys',
  'serf keygen extra',
  'serf force-leave nobody',
  'serf force-leave',
  'serf leave -rpc-addr=127.0.0.1:7374',
  'serf members -status=left',
  'serf leave',
  'serf members',
]
const FILES: Record<string, string> = {
  'agent.json': JSON.stringify({
    tags: { role: 'load-balancer', datacenter: 'east' },
    rpc_auth: RPC_TOKEN,
    event_handlers: ['user:deploy=deploy.sh', 'query:load=echo 0.42'],
  }),
  'token.json': JSON.stringify({ rpc_auth: RPC_TOKEN }),
  'handler.sh': '#!/bin/sh\n{ echo "$SERF_EVENT $SERF_USER_EVENT$SERF_QUERY_NAME:"; cat; } >>received\n',
  'deploy.sh': '#!/bin/sh\n{ echo "deploying"; cat; } >>received\n',
}

interface Outcome {
  outputs: string[]
  received: string
}

async function runCommands(t: TestContext, kind: Program): Promise<Outcome> {
  const { namespace } = new VirtualNetwork(t).add()
  const folder = temporaryFolder(`folkmoot-documentation-${kind}-`)
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(folder, name), text, { mode: 0o755 })
  if (kind === 'folkmoot') {
    const program = `#!/bin/sh\nexec "${process.execPath}" "${FOLKMOOT_CLI}" "$@"\n`
    writeFileSync(join(folder, 'serf'), program, { mode: 0o755 })
  }
  const env = { ...process.env, SERF_RPC_AUTH: RPC_TOKEN, PATH: `${folder}${delimiter}${process.env.PATH}` }
  const start = (command: string) => {
    const words = ['netns', 'exec', namespace, 'sh', '-c', command]
    return spawn('ip', words, { cwd: folder, env, stdio: ['ignore', 'pipe', 'pipe'] })
  }
  for (const command of AGENTS) {
    const agent = start(`exec ${command}`)
    killAtExit(agent)
    let output = ''
    agent.stdout.on('data', (text) => {
      output += text
    })
    t.after(async () => {
      if (agent.exitCode === null && agent.signalCode === null) {
        agent.kill('SIGKILL')
        await once(agent, 'exit')
      }
    })
    await eventually(command, () => output.includes('Log data will now stream'), { within: 40_000 })
  }
  const outputs: string[] = []
  const file = join(folder, 'received')
  const received = () => (existsSync(file) ? readFileSync(file, 'utf8') : '')
  for (const command of COMMANDS) {
    const child = start(command)
    let output = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
    const [exit] = await once(child, 'close')
    outputs.push(`${command}: ${exit}\n${masked(output)}`)
    // The next event is sent after the handlers have received this one.
    const [, name] = /serf event \S+ (\S+)/.exec(command) ?? []
    if (name !== undefined)
      await eventually(name, () => received().includes(`user ${name}:\n`), { within: 40_000 })
  }
  // Member events may come at any time, also between two lines of a user event.
  const events = received().split(/^(?=\S* ?\S*:$|deploying$)/m)
  return { outputs, received: events.filter((event) => /^(user|query|deploying)/.test(event)).join('') }
}

/**
 * Masks what differs between runs, and sorts what comes in any order. Help texts differ, and so
 * does the advice when no agent listens.
 */
function masked(output: string): string {
  return output
    .replace(/Usage: [\s\S]*/, 'Usage')
    .replace(/\nNo agent listens at .*/, '')
    .replace(/^[\w+/]{43}=$/m, 'KEY')
    .replace(/\d+(\.\d+)?(ms|µs|s)\b/g, 'TIME')
    .split('\n')
    .map((line) => line.replace(/\S+=\S+/g, (list) => list.split(',').sort().join()).trimEnd())
    .sort()
    .join('\n')
}

test('behaves like Serf for the commands in Serf’s documentation', {
  skip: withoutNamespaces || withoutSerf,
}, async (t) => {
  const [real, ours] = await Promise.all([runCommands(t, 'serf'), runCommands(t, 'folkmoot')])
  for (const [i, outputs] of ours.outputs.entries()) assert.equal(outputs, real.outputs[i])
  assert.equal(ours.received, real.received)
  assert.match(ours.received, /deploying\n1\.0\.2\n/)
})
