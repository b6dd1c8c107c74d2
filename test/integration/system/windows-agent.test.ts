/** The agent's branches for Windows, imitated on Linux. */
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { serveAgent } from 'folkmoot/agent'
import { modulePath } from '../../support/checkout.ts'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { startMember } from '../../support/members.ts'
import { freshIp } from '../../support/networks/addresses.ts'
import { imitate } from '../../support/platform.ts'
import { Running } from '../../support/processes/serf-agent.ts'

const AS_WINDOWS = pathToFileURL(modulePath('test/support/programs/as-windows.ts'))

/** Like `cmd.exe`, it runs its last argument in a child process and waits for it. */
const CMD = `#!/bin/sh
for script; do :; done
script=\${script#\\"}
sh -c "\${script%\\"}"
exit $?
`
/** Like `taskkill /T`, it kills a process and its descendants. */
const TASKKILL = `#!/bin/sh
tree() { echo "$1"; for child in $(cat /proc/"$1"/task/*/children); do tree "$child"; done; }
[ "$1 $2 $3" = '/T /F /PID' ] && kill -KILL $(tree "$4")
`

async function startAgent(t: TestContext, config: object, directory = folderOf(t)): Promise<Running> {
  const ip = freshIp()
  const file = join(directory, 'config.json')
  writeFileSync(file, JSON.stringify({ bind: ip, rpc_addr: `${ip}:7373`, ...config }))
  mkdirSync(join(directory, 'System32'))
  writeFileSync(join(directory, 'cmd'), CMD, { mode: 0o755 })
  writeFileSync(join(directory, 'System32', 'taskkill.exe'), TASKKILL, { mode: 0o755 })
  const env = {
    NODE_OPTIONS: `--import=${AS_WINDOWS}`,
    PATH: `${directory}${delimiter}${process.env.PATH}`,
    comspec: 'cmd',
    SystemRoot: directory,
  }
  const agent = new Running('folkmoot', ['agent', `-config-file=${file}`], { env })
  t.after(() => agent.kill())
  await agent.prints('Log data will now stream')
  return agent
}

function isAlive(pid: number): boolean {
  try {
    return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'))
  } catch {
    return false
  }
}

describe('the agent on Windows', {
  skip: process.platform !== 'linux' && 'the imitation needs Linux',
}, () => {
  // Go reports Ctrl-Break as SIGINT and a closed console as SIGTERM (`ctrlHandler` in
  // `runtime/os_windows.go`). Node.js reports SIGBREAK and SIGHUP (libuv, `src/win/signal.c`).
  test('leaves on Ctrl-Break, and warns once that there is no syslog', async (t) => {
    const agent = await startAgent(t, { enable_syslog: true })
    agent.child.kill('SIGUSR2')
    assert.equal(await agent.ended(), 0)
    assert.match(agent.output, /Caught signal: interrupt\n.*Gracefully shutting down/s)
    assert.deepEqual(agent.output.match(/\[\w+\].*syslog.*/g), [
      '[WARN] agent: Windows has no syslog, so enable_syslog is ignored',
    ])
  })

  test('treats a closed console as SIGTERM', async (t) => {
    const agent = await startAgent(t, { leave_on_terminate: true })
    agent.child.kill('SIGHUP')
    await agent.prints('Caught signal: ')
    assert.match(agent.output, /Caught signal: terminated/)
    assert.equal(await agent.ended(), 0)
  })

  // `TerminateProcess` leaves the children of a process running (libuv, `src/win/process.c`).
  test('kills the children of a handler after handler_timeout', async (t) => {
    const directory = folderOf(t)
    const pidFile = join(directory, 'pid')
    const handler = `member-join=echo $$ >${pidFile}.new; mv ${pidFile}.new ${pidFile}; exec sleep 100`
    const agent = await startAgent(t, { handler_timeout: '3s', event_handlers: [handler] }, directory)
    await agent.prints('killed after 3000 ms')
    // On a starved machine the timeout can expire before the script starts.
    if (!existsSync(pidFile)) return t.skip('the handler did not start within its timeout')
    const pid = Number(readFileSync(pidFile, 'utf8'))
    await eventually('the script is killed', () => !isAlive(pid))
  })
})

// Node.js listens on named pipes only there ("Identifying paths for IPC connections" in `node:net`).
test('serveAgent() on Windows rejects a path that is not a named pipe', async (t) => {
  const cluster = await startMember(t)
  const address = join(folderOf(t), 'serf.sock')
  imitate(t, 'win32')
  await assert.rejects(serveAgent(cluster, { address }), {
    code: 'ERR_INVALID_OPTION',
    message: /\\\\\.\\pipe\\NAME/,
  })
})
